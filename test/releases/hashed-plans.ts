/** At least one plan of each planner. Together they have every summary that has been reworded. */
import { planners } from '../../domain/plans/planners.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { backup, CREATED } from '../domain/backup-fixture.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { readRecoverySource } from '../../connections/backups/recovery-source.ts';
import { observeControlPlane } from '../../connections/ec2-readers.ts';
import { backupDocuments, storeWith } from '../domain/recovery-fixture.ts';

const settings = {
  director: { instanceType: 't3.medium', count: 3, etcdVolume: { sizeGib: 10 } },
  api: { by: 'dns', from: ['192.0.2.0/24'] },
  hosts: { cidr: '192.168.10.0/24' },
};
const manifestOf = (changes) => ({
  ...activeZone(changes, {}, '0.3.0').manifest,
  createdAt: CREATED,
});
const host = {
  id: 'i-0123456789abcdef0',
  address: '192.168.10.5',
  via: 'tgw-0123456789abcdef0',
  tokenSha256: 'a'.repeat(64),
  expiresAt: CREATED,
};
const machineOf = (machine) => ({
  machine,
  instanceId: manifestOf(settings).made.find(({ step }) => step === `machines/${machine}/instance`).ref.id,
});
const [zone, imageId] = ['zone03', 'ami-0fedcba9876543210'];
const facts = zoneFacts();
const { bucket, temporal, accountId } = facts;
const services = servicesSchema.parse({ web: { containers: [{ name: 'app', image: 'app:1', port: 80 }] } });
const options = { progressSeconds: 120, giveUpSeconds: 600 };
const recipe = {
  name: 'zone',
  digest: 'a'.repeat(64),
  archiveSha256: 'b'.repeat(64),
  architecture: 'x86_64',
  instanceType: 'm6i.large',
  options: { encrypted: true, imdsV2Only: true },
};
const content = { accountId, region: 'us-east-1', sourceImageId: imageId, recipe };

/** By name: the operation, the settings of its zone, and its input. */
export const HASHED_PLANS = {
  create: ['CreateZone', {}, { spec: zoneSpec(settings), facts }],
  join: ['NodeJoin', {}, { zone, role: 'worker', machine: 'worker-7' }],
  host: ['NodeJoin', settings, { zone, role: 'worker', machine: 'worker-7', host }],
  replace: ['NodeReplace', settings, { zone, ...machineOf('border-0'), force: false }],
  label: ['LabelNode', {}, { zone, machine: 'worker-0', labels: { 'example.com/a': 'b' } }],
  update: ['UpdateZone', settings, { zone, spec: zoneSpec(settings), imageId }],
  upgrade: [
    'UpgradeZone',
    {},
    { zone, spec: zoneSpec({ zone: 4 }), facts, names: [], soakMs: 1, bucket: 'store' },
  ],
  restore: ['EtcdRestore', {}, { zone, backup: 'latest' }],
  restoreAll: ['EtcdRestore', settings, { zone, backup: 'latest', recover: true }],
  relabel: ['UpdateZone', {}, { zone, spec: zoneSpec({ labels: { a: 'b' }, monitoring: true }), imageId }],
  migrate: ['MigrateZone', {}, { zone, imageId, temporal, schedules: [], directorsDown: false }],
  recover: ['RecoverZone', {}, { zone: 'zone04', spec: zoneSpec({ zone: 4 }), facts, sourceZone: zone }],
  drill: ['RecoveryDrill', {}, { zone, bucket }],
  promote: ['PromoteZone', {}, { zone, names: [], withdraw: false }],
  remove: ['NodeRemove', settings, { zone, ...machineOf('director-1'), force: false, last: false }],
  defrag: ['MaintainEtcd', {}, { zone, task: 'defrag', force: false, corrupt: false }],
  rotate: ['RotateKeys', {}, { zone, targets: ['all'], restartPods: true }],
  roll: ['RollingServiceUpdate', {}, { zone, service: 'web', spec: services.web, options }],
  apply: ['ApplyServices', {}, { zone, options, prune: false, running: {} }],
  bake: ['BakeAmi', {}, { content, bucket, availabilityZone: 'us-east-1a' }],
};

export async function hashOf(name, approvedPlan) {
  const [type, changes, input] = HASHED_PLANS[name];
  const manifest = manifestOf(changes);
  const sources = {
    manifest: async () => manifest,
    ground: async () => zoneStateOf(manifest, {}),
    backup: async () => ({ ...backup(), seen: [] }),
    recordSets: async () => [],
    releases: async () => [],
    imageTags: async () => ({}),
    services: async () => services,
    zones: async () => [manifest],
    recoverySource: (source) =>
      readRecoverySource(storeWith(backupDocuments(manifest, {})), source, Date.now()),
    controlPlane: () =>
      observeControlPlane(manifest, { instances: async () => new Map(), volumes: async () => new Map() }),
  };
  const userData = { node: nodeUserData, builder: () => '', tester: () => '' };
  const plan = await planners[type]({ ...input, approvedPlan }, { userData, sources });
  // A bake is approved by its id.
  return type === 'BakeAmi' ? plan.verification[0].plan.digest : (plan.outline ?? plan).hash;
}
