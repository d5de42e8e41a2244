/** Saves the console output of a zone's machine before a rollback terminates it, because EC2 discards it soon after. */
import { Context } from '@temporalio/activity';
import { redactBootLog, savedConsoleKey } from '../../domain/logs/boot-logs.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readConsoleOutput } from '../cloud/aws/console-output.ts';
import { putObject, readObject, type S3ObjectLocation } from '../cloud/store/objects.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

type InstanceHandler = ResourceHandler<PlanOf<'instance'>, RefOf<'instance'>>;
type Clients = Pick<WorkerAwsClients, 'ec2' | 's3'>;

/** The longest that saving can delay the termination. */
const TIMEOUT_MS = 10_000;

/** Wraps the instance handler. A failure to save is only logged: it must never keep an instance running. */
export const savingConsoleOnRollback = (
  handler: InstanceHandler,
  clients: Clients,
  { bucket }: { readonly bucket: string },
): InstanceHandler => ({
  ...handler,
  async remove(ref, plan, context) {
    const { owner } = context;
    const [, machine] = /^machines\/([^/]+)\/instance$/.exec(owner?.step ?? '') ?? [];
    if (owner?.zone !== undefined && machine !== undefined && isRollback(owner)) {
      const key = savedConsoleKey(owner.operation, { zone: owner.zone, machine, instanceId: ref.id });
      const signal = AbortSignal.any([context.signal, AbortSignal.timeout(TIMEOUT_MS)]);
      await saveOnce(clients, ref.id, { bucket, key }, signal).catch((error: unknown) =>
        Context.current().log.warn(`Cannot save the console output of "${ref.id}": ${String(error)}`),
      );
    }
    return handler.remove(ref, plan, context);
  },
});

/** True if the workflow that deletes the instance has the id of the one that launched it. */
const isRollback = ({ operation }: Owner): boolean =>
  operation.startsWith(`${Context.current().info.workflowExecution?.workflowId}.`);

/** Keeps the first copy, because in a later one the shutdown messages may have displaced the boot. */
async function saveOnce(
  { ec2, s3 }: Clients,
  instanceId: string,
  location: S3ObjectLocation,
  signal: AbortSignal,
): Promise<void> {
  if ((await readObject(s3, location, signal)) !== undefined) return;
  const text = redactBootLog(await readConsoleOutput(ec2, instanceId, signal));
  if (text !== '')
    await putObject(s3, location, text, undefined, { signal, contentType: 'text/plain; charset=utf-8' });
}
