/** Deletes what a self-test has created, and nothing else. It can be repeated, from any computer. */
import { loadEc2Sdk, withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { deleteObject, listObjects } from '../../connections/zone-store.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { BAKE_TAG } from '../../domain/image/tags.ts';
import type { RemainingResource } from '../../domain/operations/environment.ts';
import { listImages, removeImage, removeSnapshot } from '../../planning/images/catalog.ts';
import { listOperations } from '../../planning/runs/operations.ts';
import { runQueryWorkflow } from '../../planning/zones/inspect.ts';
import { readZoneManifest } from '../../planning/zones/zone-manifests.ts';
import { OperationHandle } from '../library/operation-handle.ts';
import { requestIdOf } from '../library/start-request.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import { retry } from '../../connections/retry.ts';
import { planAndRun, type OperationRunner, type SelfTestSession } from './operations.ts';
import { deleteRecord, type SelfTestRecord } from './record.ts';

const ATTEMPTS = 3;
const RETRY_MS = 10_000;

/** @throws {Error} if anything may be left; the record then stays */
export async function wipeSelfTest(session: SelfTestSession, record: SelfTestRecord): Promise<void> {
  const runner = { ...session, signal: AbortSignal.timeout(HOUR) };
  const wipe = async (): Promise<void> => {
    await endOperations(runner, record);
    await destroyZone(runner, record);
    await deleteImage(runner, record);
    await assertBakeLeftNothing(runner, record);
    await deleteRecord(session.context, record);
  };
  await retry(wipe, {
    attempts: ATTEMPTS,
    pauseMs: RETRY_MS,
    isRetryable: () => !runner.signal.aborted,
    onRetry: (error) => session.progress(`  trying again: ${reasonOf(error)}`),
  });
}

/** Aborts the self-test's open operations, and waits for their rollbacks and for an earlier wipe's DestroyZone. */
async function endOperations(
  runner: OperationRunner,
  { zone, bakeId, expiresAt }: SelfTestRecord,
): Promise<void> {
  const { client, signal, progress } = runner;
  const listed = (await listOperations(client, { zone, limit: 100 })).map(({ id }) => id);
  // The list can lack an operation that has just started. Except for these two, the zone's destruction waits for it.
  for (const id of new Set([`bake-${bakeId}`, `create-${zone}`, ...listed])) {
    const isOwn = (await requestIdOf(runner, id)) === expiresAt;
    if (!isOwn && id !== `destroy-${zone}`) continue;
    const handle = new OperationHandle(runner, id);
    if (!(await handle.run()).isOpen) continue;
    progress(`  waiting for ${id} to end`);
    if (isOwn) await abort(handle);
    await handle.follow({ signal });
    signal.throwIfAborted();
  }
}

async function abort(handle: OperationHandle): Promise<void> {
  try {
    await handle.abort({ actor: currentUserIdentity(), reason: 'the self-test has ended' });
  } catch (error) {
    // An operation refuses an abort if it is already ending.
    if (!(error instanceof ClientError)) throw error;
  }
}

/** A zone's resources are created after its manifest. Without the self-test's mark there, the zone is a user's. */
async function destroyZone(runner: OperationRunner, { zone, expiresAt }: SelfTestRecord): Promise<void> {
  const { context } = runner;
  const { bucket } = context.store;
  const manifest = await withAws(context, (aws) => readZoneManifest(aws, bucket, zone));
  if (manifest?.facts?.expiresAt !== expiresAt) return;
  if (manifest.state !== 'destroyed') await planAndRun(runner, 'DestroyZone', { zone });
  await planAndRun(runner, 'WipeZone', { zone });
  await withAws(context, async (aws) => {
    for (const { key } of await listObjects(aws, bucket, `zones/${zone}/backups/`))
      await deleteObject(aws, bucket, key);
  });
}

/** Finds the snapshots by their tag, because an earlier attempt may have deregistered their image. */
const deleteImage = ({ context }: OperationRunner, { bakeId }: SelfTestRecord): Promise<void> =>
  withAws(context, async ({ ec2 }) => {
    const { DescribeSnapshotsCommand } = loadEc2Sdk();
    const images = (await listImages({ ec2 })).filter(({ bake }) => bake === bakeId);
    for (const image of images) await removeImage({ ec2 }, { ...image, snapshots: [] });
    const Filters = [{ Name: `tag:${BAKE_TAG}`, Values: [bakeId] }];
    const { Snapshots = [] } = await ec2.send(new DescribeSnapshotsCommand({ OwnerIds: ['self'], Filters }));
    for (const { SnapshotId = '' } of Snapshots) await removeSnapshot({ ec2 }, SnapshotId);
  });

/** A bake sweeps for its own resources, unless it is terminated or AWS refuses to delete them. */
async function assertBakeLeftNothing(
  { client, context }: OperationRunner,
  { zone, bakeId }: SelfTestRecord,
): Promise<void> {
  const input = { zone, environment: context.environment.name, workflowId: `bake-${bakeId}` };
  const left = await runQueryWorkflow<RemainingResource[]>(client, 'LookAtBakeLeftovers', input, 3 * MINUTE);
  if (left === undefined)
    throw new ClientError('failed', "Cannot list the bake's resources: no Temporal worker is responding");
  if (left.length === 0) return;
  const names = left.map(({ kind, id }) => `${kind} ${id}`).join(', ');
  throw new ZonewrightError(
    'Leftover',
    `The bake has left ${names}; run "zonewright op clean-up --remove", or delete them in AWS`,
  );
}
