/** The background loop of the `pki` worker that tells clients whether to sign, and deletes old spent proofs. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WorkerAwsClients } from '../activities/cloud/aws/clients.ts';
import { maintainProofStore } from '../activities/pki/proof-key.ts';
import type { ContextFile } from '../domain/context.ts';
import { MINUTE } from '../domain/durations.ts';
import { problemLogger } from './renewals.ts';

/** Runs until `signal` aborts. Under an approval policy it returns after the first pass, so that clients can sign. */
export async function startProofStoreLoop(
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  context: ContextFile,
  signal: AbortSignal,
): Promise<void> {
  const settings = { bucket: context.store.bucket, wantsProofs: context.approvals !== undefined };
  const logProblems = problemLogger('cannot maintain the key and the used signed requests in "approvals/"');
  const pass = async (): Promise<void> => {
    const problems = await maintainProofStore(clients, settings, signal).then(
      () => [],
      (error: unknown) => [String(error)],
    );
    if (!signal.aborted) logProblems(problems);
  };
  const first = pass();
  void first.then(async () => {
    while (await sleep(MINUTE, true, { signal }).catch(() => false)) await pass();
  });
  if (settings.wantsProofs) await first;
}
