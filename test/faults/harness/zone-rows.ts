/** Sequences of operations on an existing zone. Each sequence returns the zone to its initial state. */
import { withAws } from '../../../connections/aws.ts';
import { listBackups } from '../../../planning/etcd/backups.ts';
import { queryObjectRestorePlan } from '../../../planning/requests/restore-objects.ts';
import { readZoneStateForManifest } from '../../../planning/zones/zone-state.ts';
import { queryAdoptionPlan } from '../../../planning/zones/inspect.ts';
import type { Backup } from '../../../domain/etcd/catalogue.ts';
import { borderTemporalEndpoint } from '../../../connections/contexts.ts';
import { planMigration } from '../../../domain/plans/zone/migrate.ts';
import { planJoin } from '../../../domain/plans/node/join.ts';
import type { JoiningRole } from '../../../domain/pki/facts.ts';
import { selectorForMachineResources } from '../../../domain/zone/layout/machine-names.ts';
import { planLabels } from '../../../domain/plans/node/label.ts';
import { instanceStep } from '../../../domain/zone/steps/machine-steps.ts';
import {
  zoneOverview,
  selectManifestEntries,
  resourceRefsByStep,
} from '../../../domain/zone/state/zone-manifest.ts';
import { requireEnvironmentHostedZoneId, planPromotion } from '../../../domain/plans/zone/promote.ts';
import { planMachineRemoval } from '../../../domain/plans/node/remove.ts';
import { planMachineReplacement } from '../../../domain/plans/node/replace.ts';
import { planRestore } from '../../../domain/plans/etcd/restore.ts';
import { planUpdate } from '../../../domain/plans/zone/update.ts';
import { planWipe } from '../../../domain/plans/zone/wipe.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { LOST_ZONE } from './end-state.ts';
import type { Laboratory } from './laboratory.ts';
import { kubectl, machinesOf } from '../../system/machines.ts';
import { createStrayVpc } from '../../system/stray-vpc.ts';
import { applyService, removeService, rollService } from './service-steps.ts';
import { manifestOf, startOn, type ZoneStep } from './zone-start.ts';
import { planRotation } from '../../../domain/plans/pki/rotate-keys.ts';
import { planEtcdMaintenance } from '../../../domain/plans/etcd/maintain-etcd.ts';
import { listHostedZoneRecords } from '../../../connections/state/record-sets.ts';

export interface ZoneRow {
  readonly name: string;
  /** Run in order. The last step leaves the zone as the first found it. */
  readonly steps: readonly ZoneStep[];
  /** Set if the operations end before an abort can reach them, or if an abort leaves changes on purpose. */
  readonly skipsAbort?: true;
}

const join = (role: JoiningRole, machine: string): ZoneStep => ({
  type: 'NodeJoin',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const request = { role, machine };
    const { hash } = planJoin(manifest, request, nodeUserData);
    return startOn(manifest, run, 'join', { ...request, bucket, approvedPlan: hash });
  },
});

const remove = (machine: string): ZoneStep => ({
  type: 'NodeRemove',
  // An empty node drains at once, and then the removal cannot be undone.
  abortBy: 40,
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const entries = selectManifestEntries(manifest, selectorForMachineResources(machine));
    const instanceId = resourceRefsByStep(entries).get(instanceStep(machine))?.id;
    const request = { machine, instanceId, force: false, last: false };
    const { hash } = planMachineRemoval(zoneOverview(manifest), entries, request);
    return startOn(manifest, run, 'remove', { ...request, bucket, approvedPlan: hash });
  },
});

const backUp: ZoneStep = {
  type: 'EtcdBackupRestore',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const start = startOn(await manifestOf(lab, zone), run, 'backup', { bucket });
    return { ...start, counts: ['verdict', 'removed'] };
  },
};

const proveBackup: ZoneStep = {
  type: 'ProveBackup',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const { backup } = await latestProven(lab, zone);
    const counts = ['verdict', 'checks', 'outcome'];
    return { ...startOn(await manifestOf(lab, zone), run, 'prove', { bucket, backup }), counts };
  },
};

const restore = (verb: string): ZoneStep => ({
  type: 'EtcdRestore',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const backup = await latestProven(lab, zone);
    const { hash } = planRestore(manifest, backup, nodeUserData);
    const start = startOn(manifest, run, verb, { bucket, backup: backup.backup, approvedPlan: hash });
    return { ...start, counts: ['zone', 'director', 'machine'] };
  },
});

const RESTORED_NAME = 'harness-restored';

/** Runs `kubectl <verb> configmap` on the ConfigMap that `restoreObjects` restores. */
async function onConfigMap(zone: string, verb: string, option: string): Promise<void> {
  const [, border] = [...(await machinesOf(zone))].find(([name]) => name.startsWith('border-')) ?? [];
  if (border === undefined) throw new Error(`Cannot use zone "${zone}": no border is running`);
  await kubectl(border, verb, 'configmap', RESTORED_NAME, option);
}

const backUpConfigMap: ZoneStep = {
  ...backUp,
  prepare: async (lab, zone, run) => {
    await onConfigMap(zone, 'delete', '--ignore-not-found');
    await onConfigMap(zone, 'create', '--from-literal=value=1');
    return backUp.prepare(lab, zone, run);
  },
};

const restoreObjects: ZoneStep = {
  type: 'RestoreObjects',
  prepare: async (lab, zone, run) => {
    await onConfigMap(zone, 'delete', '--ignore-not-found');
    const { backup } = await latestProven(lab, zone);
    const request = { bucket: lab.context.store.bucket, backup, namespace: 'default' };
    const { hash } = await queryObjectRestorePlan(lab.temporal, { zone, ...request });
    const start = startOn(await manifestOf(lab, zone), run, 'objects', { ...request, approvedPlan: hash });
    return { ...start, counts: ['created', 'overwritten', 'failed', 'count'] };
  },
};

/** Only `removed` is compared, because the other results depend on what earlier runs left. */
const cleanUp: ZoneStep = {
  type: 'CleanUp',
  prepare: async (lab, zone, run) => {
    const manifest = await manifestOf(lab, zone);
    const { environment } = manifest;
    const input = { actor: 'harness', onFailure: 'roll-back', environment };
    return { ...startOn(manifest, run, 'clean-up', {}), input, counts: ['removed'] };
  },
};

const label = (verb: string, value: string | null): ZoneStep => ({
  type: 'LabelNode',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const request = { machine: 'worker-0', labels: { 'example.com/harness': value } };
    const state = await withAws(lab.context, (aws) => readZoneStateForManifest(aws, bucket, manifest));
    const { hash } = planLabels(manifest, state, request);
    return startOn(manifest, run, verb, { ...request, bucket, approvedPlan: hash });
  },
});

const replace = (machine: string, joining: string): ZoneStep => ({
  type: 'NodeReplace',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const instanceId = resourceRefsByStep(manifest.made).get(instanceStep(machine))?.id;
    const request = { machine, instanceId, joining, force: false };
    const { hash } = planMachineReplacement(manifest, request, nodeUserData);
    return startOn(manifest, run, `replace-${machine}`, { ...request, bucket, approvedPlan: hash });
  },
});

/** Sets the number of workers in the first pool. */
const update = (count: number): ZoneStep => ({
  type: 'UpdateZone',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const { imageId, spec: before } = manifest;
    const spec = {
      ...before,
      workers: before.workers.map((pool, at) => (at === 0 ? { ...pool, count } : pool)),
    };
    const { hash } = planUpdate(manifest, { spec, imageId }, nodeUserData);
    return startOn(manifest, run, `update-${count}`, { spec, imageId, bucket, approvedPlan: hash });
  },
});

/** Wipes a zone that has a leftover VPC but no manifest. */
const wipe: ZoneStep = {
  type: 'WipeZone',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const lost = { ...(await manifestOf(lab, zone)), zone: LOST_ZONE };
    const { id, kind } = await withAws(lab.context, (aws) => createStrayVpc(aws, lost));
    const { hash } = planWipe(lost.zone, [{ kind, id }]);
    return startOn(lost, run, 'wipe', { bucket, approvedPlan: hash });
  },
};

/** Adopts the zone as after a loss of Temporal's database, although none was lost. */
const adopt: ZoneStep = {
  type: 'AdoptZone',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const { environment } = manifest;
    const { hash } = await queryAdoptionPlan(lab.temporal, { zone, environment, remove: true });
    return {
      ...startOn(manifest, run, 'adopt', { bucket, remove: true, approvedPlan: hash }),
      counts: ['watched', 'schedules', 'removed'],
    };
  },
};

/** The zone is current, so this replaces no border: the harness has taken over the worker on it. */
const migrate: ZoneStep = {
  type: 'MigrateZone',
  prepare: async (lab, zone, run) => {
    const manifest = await manifestOf(lab, zone);
    const temporal = borderTemporalEndpoint(lab.context);
    const request = { imageId: manifest.imageId, temporal, schedules: [], directorsDown: false };
    const { hash } = planMigration(manifest, request, nodeUserData);
    return startOn(manifest, run, 'migrate', {
      ...request,
      bucket: lab.context.store.bucket,
      approvedPlan: hash,
    });
  },
};

const defragment: ZoneStep = {
  type: 'MaintainEtcd',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const request = { task: 'defrag', force: true, corrupt: false } as const;
    const { hash } = planEtcdMaintenance(manifest, request);
    const start = startOn(manifest, run, 'defrag', { ...request, bucket, approvedPlan: hash });
    return { ...start, counts: ['zone', 'cleared'] };
  },
};

/** Only machine keys, because a new CA would change the manifest. test/zone/rotation.test.ts kills workers in a CA rotation. */
const rotateKeys: ZoneStep = {
  type: 'RotateKeys',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const request = { targets: ['machine-keys' as const], restartPods: true };
    const { hash } = planRotation(manifest, request, {});
    return startOn(manifest, run, 'rotate', { ...request, bucket, approvedPlan: hash });
  },
};

const checkDrift: ZoneStep = {
  type: 'CheckDrift',
  prepare: async (lab, zone, run) =>
    startOn(await manifestOf(lab, zone), run, 'drift', { bucket: lab.context.store.bucket }),
};

/** With `withdraw`, deletes the environment's DNS records again. */
const promote = (withdraw: boolean): ZoneStep => ({
  type: 'PromoteZone',
  prepare: async (lab, zone, run) => {
    const { bucket } = lab.context.store;
    const manifest = await manifestOf(lab, zone);
    const request = { names: [], withdraw };
    const { hash } = await withAws(lab.context, async (aws) =>
      planPromotion(
        manifest,
        request,
        await listHostedZoneRecords(aws.route53, requireEnvironmentHostedZoneId(manifest)),
      ),
    );
    const verb = withdraw ? 'withdraw' : 'promote';
    return startOn(manifest, run, verb, { ...request, bucket, approvedPlan: hash });
  },
});

export const ZONE_ROWS: readonly ZoneRow[] = [
  {
    name: 'a zone is promoted, and the promotion is withdrawn',
    steps: [promote(false), promote(true)],
    skipsAbort: true,
  },
  {
    name: 'a complete zone is checked for drift, adopted and migrated',
    steps: [checkDrift, adopt, migrate],
    skipsAbort: true,
  },
  { name: 'etcd is defragmented', steps: [defragment], skipsAbort: true },
  { name: 'machine keys are rotated', steps: [rotateKeys], skipsAbort: true },
  { name: 'the leftovers of a lost zone are wiped', steps: [wipe], skipsAbort: true },
  { name: 'etcd is backed up, and the backup is proven again', steps: [backUp, proveBackup] },
  { name: 'a deleted ConfigMap is restored', steps: [backUpConfigMap, restoreObjects], skipsAbort: true },
  { name: 'a service is applied, rolled and removed', steps: [applyService, rollService, removeService] },
  { name: 'a clean-up looks for terminated operations', steps: [cleanUp], skipsAbort: true },
];

export const WORKER_ROWS: readonly ZoneRow[] = [
  { name: 'a worker joins and is removed', steps: [join('worker', 'worker-2'), remove('worker-2')] },
  {
    name: 'a worker is replaced',
    steps: [join('worker', 'worker-2'), replace('worker-2', 'worker-3'), remove('worker-3')],
    skipsAbort: true,
  },
  {
    name: 'a node gets a label and loses it',
    steps: [label('label', 'yes'), label('unlabel', null)],
    skipsAbort: true,
  },
  {
    name: 'an update adds a worker, and another removes it',
    steps: [update(3), update(2)],
    skipsAbort: true,
  },
];

export const DIRECTOR_ROWS: readonly ZoneRow[] = [
  {
    name: 'a director joins and is removed',
    steps: [join('director', 'director-1'), remove('director-1')],
  },
  {
    // The second restore returns to the first director's slot.
    name: 'etcd is restored on a new director, twice',
    steps: [backUp, restore('restore'), restore('restore-again')],
  },
];

async function latestProven({ context }: Laboratory, zone: string): Promise<Backup> {
  const backups = await withAws(context, (aws) => listBackups(aws, context.store.bucket, zone));
  const latest = backups.find(({ state }) => state === 'proven');
  if (latest === undefined) throw new Error(`Cannot use a backup of zone "${zone}": none is proven`);
  return latest;
}
