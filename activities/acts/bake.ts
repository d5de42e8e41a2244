import { Context } from '@temporalio/activity';
import { bootTestResultSchema, type BootTestResult } from '../../domain/bake-result.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { endedText, lastWords } from '../../domain/reasons/ended.ts';
import { readStored } from '../../domain/stored.ts';
import type { Clients } from '../cloud/clients.ts';
import { keepConsole, tailOf } from '../cloud/console.ts';
import { readObject } from '../cloud/objects.ts';
import { asActivity } from '../frame/failures.ts';

export interface BakeSaid {
  readonly bucket: string;
  /** Key of what the builder, or the machine of the boot test, left before it powered off. */
  readonly key: string;
  /** Whose console is kept when it failed, and where. */
  readonly instanceId: string;
  readonly consoleKey: string;
}

export const bakeActs = (clients: Pick<Clients, 'ec2' | 's3'>) => ({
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
