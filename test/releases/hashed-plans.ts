/** One plan of each kind whose hash covers steps. Together they have every summary that has been reworded. */
import { planners } from '../../domain/plans/planners.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { backup, CREATED } from '../domain/backup-fixture.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { withReleasedHash } from '../../domain/plans/hash.ts';

const settings = {
  director: { instanceType: 't3.medium', count: 3, etcdVolume: { sizeGib: 10 } },
  api: { by: 'dns', from: ['192.0.2.0/24'] },
  hosts: { cidr: '192.168.10.0/24' },
};
const manifestOf = (changes) => ({
  ...withReleasedHash(() => activeZone(changes)).manifest,
  createdAt: CREATED,
});
const host = {
  id: 'i-0123456789abcdef0',
  address: '192.168.10.5',
  via: 'tgw-0123456789abcdef0',
  tokenSha256: 'a'.repeat(64),
  expiresAt: CREATED,
};
const border = manifestOf(settings).made.find(({ step }) => step === 'machines/border-0/instance');
const [zone, imageId] = ['zone03', 'ami-0fedcba9876543210'];

/** By name: the operation, the settings of its zone, and its input. */
const HASHED_PLANS = {
  create: ['CreateZone', {}, { spec: zoneSpec(settings), facts: zoneFacts() }],
  join: ['NodeJoin', {}, { zone, role: 'worker', machine: 'worker-7' }],
  host: ['NodeJoin', settings, { zone, role: 'worker', machine: 'worker-7', host }],
  replace: ['NodeReplace', settings, { zone, machine: 'border-0', instanceId: border.ref.id, force: false }],
  label: ['LabelNode', {}, { zone, machine: 'worker-0', labels: { 'example.com/a': 'b' } }],
  update: ['UpdateZone', settings, { zone, spec: zoneSpec(settings), imageId }],
  upgrade: [
    'UpgradeZone',
    {},
    { zone, spec: zoneSpec({ zone: 4 }), facts: zoneFacts(), names: [], soakMs: 1, bucket: 'store' },
  ],
  restore: ['EtcdRestore', {}, { zone, backup: 'latest' }],
};

export async function hashOf(name, approvedPlan) {
  const [type, changes, input] = HASHED_PLANS[name];
  const manifest = manifestOf(changes);
  const sources = {
    manifest: async () => manifest,
    ground: async () => zoneStateOf(manifest, {}),
    backup: async () => ({ ...backup(), seen: [] }),
    recordSets: async () => [],
  };
  const userData = { node: nodeUserData };
  return (await planners[type]({ ...input, approvedPlan }, { userData, sources })).hash;
}
