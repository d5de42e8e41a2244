import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { bootTestResultSchema, type BootTestResult } from '../../domain/image/bake.ts';
import { programExitText, lastOutputLines } from '../../domain/failures/exit-reason.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readConsoleOutput } from '../cloud/aws/console-output.ts';
import { putObject, readObject, type S3ObjectLocation } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';

export interface BakeResultInput {
  readonly bucket: string;
  /** Key of the result that the builder or boot-test instance uploaded before it powered off. */
  readonly key: string;
  /** The builder or boot-test instance. If it failed, its console output is saved under `consoleKey`. */
  readonly instanceId: string;
  readonly consoleKey: string;
}

export const bakeMutations = (clients: Pick<WorkerAwsClients, 'ec2' | 's3'>) => ({
  /**
   * Reads the result of a builder or boot-test instance that has powered off. If the result is negative or missing,
   * saves the console output and fails with `MachineFailed`.
   */
  'bake.result': asActivity(
    'read the bake result',
    async (input: BakeResultInput): Promise<BootTestResult> => {
      const { bucket, key, instanceId, consoleKey } = input;
      const signal = Context.current().cancellationSignal;
      const object = await readObject(clients.s3, { bucket, key }, signal);
      const result = object && parseStoredJsonText(bootTestResultSchema, object.text, `result "${key}"`);
      if (result?.ok) return result;
      const printed = await saveConsoleOutput(clients, instanceId, { bucket, key: consoleKey }, signal);
      throw new ZonewrightError('MachineFailed', failureText(instanceId, result, printed), {
        details: { instanceId, key, consoleKey },
      });
    },
  ),
});

function failureText(instanceId: string, result: BootTestResult | undefined, consoleTail: string): string {
  if (!result) {
    const words = lastOutputLines(consoleTail);
    return `Instance "${instanceId}" powered off without a result; its console ends with: ${words}\n${consoleTail}`;
  }
  const { ended, error = 'it failed', lastLines = [] } = result;
  const because = ended === undefined ? error : programExitText(ended);
  return [`Instance "${instanceId}" failed: ${because}`, tailOf(lastLines.join('\n'))].join('\n').trimEnd();
}

/** Maximum number of bytes of console output to include in an error message. */
const TAIL_BYTES = 2_048;

/**
 * Saves an instance's console output to the zone store, because EC2 discards it soon after termination.
 *
 * @returns the tail of the output
 */
export async function saveConsoleOutput(
  { ec2, s3 }: Pick<WorkerAwsClients, 'ec2' | 's3'>,
  instanceId: string,
  store: S3ObjectLocation,
  signal: AbortSignal,
): Promise<string> {
  const text = await readConsoleOutput(ec2, instanceId, signal);
  await putObject(s3, store, text, undefined, { signal, contentType: 'text/plain; charset=utf-8' });
  return tailOf(text);
}

/** Returns the last complete lines of `text` that fit into `bytes`. */
function tailOf(text: string, bytes = TAIL_BYTES): string {
  const end = Buffer.from(text.trimEnd());
  if (end.length <= bytes) return end.toString('utf8');
  const cut = end.subarray(end.length - bytes).toString('utf8');
  return cut.slice(cut.indexOf('\n') + 1);
}
