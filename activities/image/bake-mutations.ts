import { GetConsoleOutputCommand } from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { bootTestResultSchema, type BootTestResult } from '../../domain/image/bake.ts';
import { endedText, lastWords } from '../../domain/failures/exit-reason.ts';
import { readStored } from '../../domain/store/formats.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { cloudErrorCode, orAbsent } from '../cloud/aws/errors.ts';
import { putObject, readObject, type ObjectName } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';

export interface BakeSaid {
  readonly bucket: string;
  /** Key of what the builder, or the machine of the boot test, left before it powered off. */
  readonly key: string;
  /** Whose console is kept when it failed, and where. */
  readonly instanceId: string;
  readonly consoleKey: string;
}

export const bakeMutations = (clients: Pick<Clients, 'ec2' | 's3'>) => ({
  /** What a machine that has powered itself off says of its work. One that says no, or nothing, has failed. */
  'bake.result': asActivity('read the result', async (said: BakeSaid): Promise<BootTestResult> => {
    const { bucket, key, instanceId, consoleKey } = said;
    const signal = Context.current().cancellationSignal;
    const object = await readObject(clients.s3, { bucket, key }, signal);
    const result = object && readStored(bootTestResultSchema, object.text, `result "${key}"`);
    if (result?.ok) return result;
    const printed = await keepConsole(clients, instanceId, { bucket, key: consoleKey }, signal);
    throw new ZonewrightError('MachineFailed', failureText(instanceId, result, printed), {
      details: { instanceId, key, consoleKey },
    });
  }),
});

function failureText(instanceId: string, result: BootTestResult | undefined, consoleTail: string): string {
  if (!result) {
    const words = lastWords(consoleTail);
    return `Instance "${instanceId}" powered off without a result; its console ends with: ${words}\n${consoleTail}`;
  }
  const { ended, error = 'it failed', lastLines = [] } = result;
  const because = ended === undefined ? error : endedText(ended);
  return [`Instance "${instanceId}" failed: ${because}`, tailOf(lastLines.join('\n'))].join('\n').trimEnd();
}

/** Bytes of a console's end that fit into a failure's message. */
const TAIL_BYTES = 2_048;

/**
 * Writes an instance's console output to the store, since EC2 forgets it soon after the instance is gone.
 *
 * @returns its end
 */
export async function keepConsole(
  { ec2, s3 }: Pick<Clients, 'ec2' | 's3'>,
  instanceId: string,
  store: ObjectName,
  signal: AbortSignal,
): Promise<string> {
  const ask = (Latest: boolean) =>
    ec2.send(new GetConsoleOutputCommand({ InstanceId: instanceId, ...(Latest ? { Latest } : {}) }), {
      abortSignal: signal,
    });
  const answer = await orAbsent(
    // Only newer instance types can show what was printed a moment ago.
    ask(true).catch((error: unknown) => {
      if (cloudErrorCode(error) !== 'UnsupportedOperation') throw error;
      return ask(false);
    }),
  );
  const text = Buffer.from(answer?.Output ?? '', 'base64').toString('utf8');
  await putObject(s3, store, text, undefined, { signal, contentType: 'text/plain; charset=utf-8' });
  return tailOf(text);
}

/** The last whole lines of a text. */
function tailOf(text: string, bytes = TAIL_BYTES): string {
  const end = Buffer.from(text.trimEnd());
  if (end.length <= bytes) return end.toString('utf8');
  const cut = end.subarray(end.length - bytes).toString('utf8');
  return cut.slice(cut.indexOf('\n') + 1);
}
