/** The options that make a Temporal worker encrypt and decrypt payloads. */
import type { WorkerOptions } from '@temporalio/worker';
import { readFileSync } from 'node:fs';
import type { EncryptionCodec } from '../connections/payloads/codec.ts';
import { FAILURE_CONVERTER_PATH } from '../connections/payloads/failure-converter.ts';
import { workerIdentity } from '../connections/payloads/worker-keys.ts';
import { ENCRYPTS_FAILURES_GLOBAL } from '../domain/payload-encryption.ts';

type EncryptionOptions = Pick<WorkerOptions, 'identity' | 'dataConverter' | 'workflowBundle'>;

/** @param bundle the workflow bundle, if the worker runs workflows */
export function payloadEncryptionOptions(
  codec: EncryptionCodec,
  bundle?: { readonly codePath: string },
): EncryptionOptions {
  const encrypts = codec.encryptWith !== undefined;
  return {
    identity: workerIdentity(codec),
    dataConverter: {
      payloadCodecs: [codec],
      ...(encrypts && { failureConverterPath: FAILURE_CONVERTER_PATH }),
    },
    ...(bundle && { workflowBundle: encrypts ? withEncryptedFailures(bundle) : bundle }),
  };
}

/**
 * Sets the variable that `workflows/runtime/failure-converter.ts` reads. The SDK needs its version in the first line, and
 * an added line would shift the source map, so this goes at the start of the second.
 */
const withEncryptedFailures = ({ codePath }: { readonly codePath: string }): { readonly code: string } => ({
  code: readFileSync(codePath, 'utf8').replace('\n', `\nglobalThis.${ENCRYPTS_FAILURES_GLOBAL} = true; `),
});
