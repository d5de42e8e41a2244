/**
 * RotateKeys: replaces keys of a zone in the phases `trust`, `use` and `drop`. Nothing has an undo. The zone works at
 * every point, and the manifest records how far the rotation is, so another operation can resume it.
 *
 * In each phase:
 * 1. Wait until nothing depends on what the phase takes away: restart pods before `use`; let tokens be refreshed and
 *    rewrite Secrets before `drop`.
 * 2. Record that the phase has begun, and change the keys in the zone store.
 * 3. Have each machine install its new certificates and restart the units that use them: directors and borders one at
 *    a time, then worker nodes in batches.
 * 4. Update what Kubernetes keeps of the keys, and record that the phase has finished.
 *
 * Once the new keys are in use, a backup follows, because no earlier one holds them.
 */
import { sleep, TemporalFailure, workflowInfo } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { ETCD_CLUSTERS } from '../../domain/etcd/clusters.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { orderOf, remainingPhases, type Rotation } from '../../domain/pki/rotation.ts';
import type { RotationPlan } from '../../domain/plans/pki/rotate-keys.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { finishEncryptingSecrets } from '../shared/encrypt-secrets.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { runChildOperationOnce } from '../runtime/child-operations.ts';
import type { RotateKeysResult } from '../../domain/operations/pki.ts';

interface Run {
  readonly operation: Operation;
  readonly plan: RotationPlan;
  readonly bucket: string;
}

export const rotateKeys = (raw: unknown): Promise<RotateKeysResult> =>
  runOperation(operations.RotateKeys, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'RotateKeys', input);
      return { plan, hash: plan.hash, action: `rotate ${plan.targets.join(', ')} of ${plan.domain}` };
    },

    async apply(operation, input, plan) {
      const { zone, targets, phases, left } = plan;
      await createManifestEditor(operation, input).hold();
      let rotation: Omit<Rotation, 'phase'> = plan.resumes ?? {
        id: operation.id,
        targets: [...targets],
        startedAt: new Date().toISOString(),
        finished: {},
      };
      for (const phase of phases)
        rotation = await runPhase({ operation, plan, bucket: input.bucket }, { ...rotation, phase });
      const isUsed = phases.some((phase) => phase !== 'trust');
      const backup = isUsed ? await backUp(operation, input) : undefined;
      return { zone, targets, phases, left, ...(backup && { backup }) };
    },
  });

/** A backup that fails is notified like any other, and does not fail the rotation. */
async function backUp(
  operation: Operation,
  { zone, bucket }: InputOf<'RotateKeys'>,
): Promise<string | undefined> {
  const id = `${workflowInfo().workflowId}-backup`;
  const what = 'back up the new keys';
  try {
    const result = await runChildOperationOnce(operation, {
      type: 'EtcdBackupRestore',
      id,
      what,
      input: { zone, bucket },
    });
    return (result as { readonly backup: string }).backup;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return undefined;
  }
}

async function runPhase(run: Run, rotation: Rotation): Promise<Rotation> {
  const { operation, plan } = run;
  const { phase } = rotation;
  if (phase === 'use') await prepareToUse(run, rotation);
  if (phase === 'drop') await prepareToDrop(run, rotation);
  await operation.passCommitPoint(`phase "${phase}" of the rotation has begun`, async () => {
    await record(run, rotation, `recording that phase "${phase}" has begun`);
    await operation.asStep(`${phase}/keys`, () => changeKeys(run, rotation), 'changing the stored keys');
  });
  await updateMachines(run, rotation);
  await operation.waitFor['components.ready'](
    {},
    { what: 'the controller manager and the scheduler', giveUpMs: 5 * MINUTE, zone: plan.zone },
  );
  await updateCluster(run, rotation);
  const finished = { ...rotation, finished: { ...rotation.finished, [phase]: new Date().toISOString() } };
  const isComplete = remainingPhases(finished).length === 0;
  await record(run, isComplete ? undefined : finished, `recording that phase "${phase}" has finished`);
  return finished;
}

function record(
  { operation, plan, bucket }: Run,
  rotation: Rotation | undefined,
  summary: string,
  fingerprints: Readonly<Record<string, string>> = {},
): Promise<void> {
  const change = { bucket, key: manifestKey(plan.zone), operation: operation.id };
  return operation.mutate['manifest.rotation'](
    { ...change, at: new Date().toISOString(), ...(rotation && { rotation }), fingerprints },
    summary,
  );
}

async function changeKeys(run: Run, rotation: Rotation): Promise<void> {
  const fingerprints = await run.operation.waitFor['pki.advance'](
    { zone: run.plan.zone, step: orderOf(rotation).step },
    { what: 'the "pki" Temporal worker to change the keys', attemptMs: 5 * MINUTE, giveUpMs: 15 * MINUTE },
  );
  if (rotation.phase === 'use') await record(run, rotation, 'recording the new keys', fingerprints);
}

/** Most programs read the cluster's CA once, so a pod from before `trust` would refuse the API server after `use`. */
async function prepareToUse({ operation, plan }: Run, { id, finished, startedAt }: Rotation): Promise<void> {
  if (!plan.restartPods) return;
  const restart = () =>
    operation.waitFor['pki.restartPods'](
      { rotation: id, createdBefore: finished.trust ?? startedAt },
      { what: 'the pods that know only the old CA to restart', attemptMs: 5 * MINUTE, zone: plan.zone },
    );
  await operation.asStep('use/pods', restart, 'restarting the pods that know only the old CA');
}

/** A restarted kubelet requests new tokens for its pods, and Kubernetes clients reread their token every minute. */
const TOKEN_REFRESH_MS = 90_000;

async function prepareToDrop(
  { operation, plan, bucket }: Run,
  { targets, finished, startedAt }: Rotation,
): Promise<void> {
  if (targets.includes('secrets-encryption'))
    await finishEncryptingSecrets(operation, { bucket, zone: plan.zone });
  const refreshedAt = Date.parse(finished.use ?? startedAt) + TOKEN_REFRESH_MS;
  if (!targets.includes('service-account') || refreshedAt <= Date.now()) return;
  const what = 'pods to read their new tokens';
  await operation.status.whileWaiting(
    { what, until: new Date(refreshedAt).toISOString(), then: 'the old key is dropped' },
    () => sleep(refreshedAt - Date.now(), { summary: what }),
  );
}

async function updateMachines({ operation, plan }: Run, rotation: Rotation): Promise<void> {
  const { zone, directors, borders, workers } = plan;
  const update = (machines: readonly string[]) => {
    const first = machines[0];
    const more = machines.length - 1;
    const name = more === 0 ? `${first}` : `${first} and ${more} more`;
    const deliver = () =>
      operation.waitFor['pki.deliver'](
        { zone, step: orderOf(rotation).step, machines },
        { what: `${name} to load the new certificates`, attemptMs: 5 * MINUTE, giveUpMs: 15 * MINUTE },
      );
    return operation.asStep(`${rotation.phase}/${first}`, deliver, `updating the certificates of ${name}`);
  };
  for (const director of directors) {
    // A director restarts its etcd members, which is safe only while all others are healthy.
    await waitForEtcd(operation, zone);
    await update([director]);
  }
  for (const border of borders) await update([border]);
  // This also shows that the zone proxy accepts a restarted border.
  await waitForEtcd(operation, zone);
  for (const batch of workers) await update(batch);
}

async function waitForEtcd(operation: Operation, zone: string): Promise<void> {
  for (const cluster of ETCD_CLUSTERS)
    await operation.waitFor['etcd.usage'](
      { cluster, whenHealthy: true },
      { what: `all members of the ${cluster} etcd to be healthy`, giveUpMs: 10 * MINUTE, zone },
    );
}

async function updateCluster({ operation, plan }: Run, { id, phase, targets }: Rotation): Promise<void> {
  const wait = { giveUpMs: 10 * MINUTE, zone: plan.zone };
  if (phase === 'trust' && targets.includes('kubernetes-ca'))
    await operation.waitFor['pki.published']({}, { ...wait, what: 'every namespace to have the new CA' });
  if (phase === 'use' && targets.includes('service-account'))
    await operation.waitFor['pki.reissueTokens'](
      { rotation: id },
      { ...wait, what: 'the Secrets of service accounts to have new tokens' },
    );
  if (phase === 'drop' && (targets.includes('kubernetes-ca') || targets.includes('front-proxy-ca')))
    await operation.waitFor['pki.resetClientCas'](
      {},
      { ...wait, what: 'aggregated API servers to be told to refuse the old CA' },
    );
}
