/** Runs the stages of a self-test until one fails, and then cleans up. */
import { withAws } from '../../connections/aws.ts';
import { describeInstances } from '../../connections/ec2-readers.ts';
import { formatDuration } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { createZoneRequest } from '../../planning/requests/create-zone.ts';
import { planAndRun, runRequest, type OperationRunner, type SelfTestSession } from './operations.ts';
import type { SelfTestPlan } from './plan.ts';
import { createRecord } from './record.ts';
import type { Observations, Stage } from '../../domain/self-test/report.ts';
import { expectVersion, SERVICE, servicesFile, withoutFailedRequests, type Border } from './service.ts';
import { wipeSelfTest } from './wipe.ts';

interface Run extends OperationRunner, Observations {}

/** @param interrupted skips the remaining stages, but not the clean-up */
export async function runSelfTest(
  session: SelfTestSession,
  plan: SelfTestPlan,
  interrupted: AbortSignal,
): Promise<Observations> {
  const { record } = plan;
  await createRecord(session.context, record);
  const deadline = AbortSignal.timeout(Math.max(0, Date.parse(record.expiresAt) - Date.now()));
  const observations: Observations = { stages: [], requests: { sent: 0, failed: 0 } };
  const signal = AbortSignal.any([interrupted, deadline]);
  const run = { ...session, ...observations, signal, requestId: record.expiresAt };
  // `stage` has recorded and printed these errors.
  await runStages(run, plan).catch(() => undefined);
  // Garbage collection cancels a timeout that only AbortSignal.any refers to, so `deadline` must be used here.
  if (deadline.aborted) session.progress('The deadline has passed');
  const cleanUp = { ...run, signal: new AbortController().signal };
  await stage(cleanUp, 'clean-up', () => wipeSelfTest(session, record)).catch(() => undefined);
  return observations;
}

async function runStages(run: Run, plan: SelfTestPlan): Promise<void> {
  const { imageId } = await stage(run, 'BakeAmi', () => runRequest(run, plan.bake));
  const { zone, domain, borders } = await stage(run, 'CreateZone', async () =>
    runRequest(run, await createZoneRequest(run, { ...plan.zone, imageId })),
  );
  const border = { address: borders[0] ?? `border.${domain}`, port: 80, domain };
  await rollAndRestore(run, zone, border);
  await swapWorkerNode(run, zone, border);
}

/** The backup is taken before the roll, so only a real restore brings the first version back. */
async function rollAndRestore(run: Run, zone: string, border: Border): Promise<void> {
  await stage(run, 'ApplyServices', async () => {
    await planAndRun(run, 'ApplyServices', { zone, services: servicesFile('first') });
    await expectVersion(border, 'first', run.signal);
  });
  const { backup } = await stage(run, 'EtcdBackupRestore', () =>
    planAndRun(run, 'EtcdBackupRestore', { zone }),
  );
  await stage(run, 'RollingServiceUpdate', async () => {
    const roll = { zone, service: SERVICE, services: servicesFile('second'), soak: '10s' };
    await withoutFailedRequests(border, run.requests, () => planAndRun(run, 'RollingServiceUpdate', roll));
    await expectVersion(border, 'second', run.signal);
  });
  await stage(run, 'EtcdRestore', async () => {
    await planAndRun(run, 'EtcdRestore', { zone, backup });
    await expectVersion(border, 'first', run.signal);
  });
}

/** Removes the original worker node, so the last answers can come only from the node that joined. */
async function swapWorkerNode(run: Run, zone: string, border: Border): Promise<void> {
  await stage(run, 'NodeJoin', async () => {
    const { instanceId } = await withoutFailedRequests(border, run.requests, () =>
      planAndRun(run, 'NodeJoin', { zone }),
    );
    await expectInstanceState(run, instanceId, ['running']);
  });
  await stage(run, 'NodeRemove', async () => {
    const { instanceId } = await withoutFailedRequests(border, run.requests, () =>
      planAndRun(run, 'NodeRemove', { zone, node: 'worker-0' }),
    );
    await expectInstanceState(run, instanceId, ['shutting-down', 'terminated']);
    await expectVersion(border, 'first', run.signal);
  });
}

async function expectInstanceState({ context }: Run, id: string, expected: readonly string[]): Promise<void> {
  const [instance] = await withAws(context, (aws) =>
    describeInstances(aws, [{ Name: 'instance-id', Values: [id] }]),
  );
  const state = instance?.State?.Name ?? 'terminated';
  if (!expected.includes(state))
    throw new ZonewrightError(
      'GateFailed',
      `Instance "${id}" is ${state}; expected ${expected.join(' or ')}`,
    );
}

async function stage<T>({ stages, progress, signal }: Run, name: Stage, body: () => Promise<T>): Promise<T> {
  const startedAt = performance.now();
  const elapsedMs = (): number => performance.now() - startedAt;
  progress(name);
  try {
    const value = await body();
    stages.push({ stage: name, result: 'passed', ms: elapsedMs() });
    progress(`  passed in ${formatDuration(elapsedMs())}`);
    return value;
  } catch (error) {
    if (signal.aborted) {
      const result = (signal.reason as Error).name === 'TimeoutError' ? 'timed out' : 'interrupted';
      stages.push({ stage: name, result, ms: elapsedMs() });
      progress(`  ${result}`);
    } else {
      stages.push({ stage: name, result: 'failed', ms: elapsedMs(), error });
      progress(`  failed: ${reasonOf(error)}`);
    }
    throw error;
  }
}
