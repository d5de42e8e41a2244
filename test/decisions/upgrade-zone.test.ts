import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { fails, inTurn, USUAL } from './cloud.ts';
import { decisions, type Case } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { servicesOf, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const world = withServices(activeZone(), servicesOf({ web: 'web:1' }));
world.recordSets = [
  {
    Name: String.raw`\052.prod.example.com.`,
    Type: 'CNAME',
    TTL: 60,
    ResourceRecords: [{ Value: 'border.zone03.prod.example.com' }],
  },
];
/** All but what the account has for its next zone. */
const GONE = world.stepsBelow('').filter((step) => world.manifest?.shared.includes(step) !== true);
const NAMES = 'environment/names';
const metrics = { name: 'metrics', digest: 'a'.repeat(64), kinds: { Deployment: 1 } };
const input = { spec: zoneSpec({ zone: 4 }), facts: zoneFacts() };

/** The new zone is as if it had never been, and the names lead where they led. */
const GONE_BACK = { then: 'Aborted', says: /everything was undone/, successor: 'destroyed' } as const;

/** Calls of its parts, in their order. */
const PHASES = ['instance.create machines/worker-0/instance', 'service.grow', 'etcd.answers'] as const;

decisions({ type: 'UpgradeZone', world, input, isAlone: true }, [
  {
    when: 'all is well',
    asks: { destroy: 'approve' },
    then: 'done',
    gone: GONE,
    zone: 'destroyed',
    successor: 'active',
  },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'nobody says that the old zone may go',
    asks: { destroy: NOBODY_ANSWERS },
    then: 'done',
    zone: 'active',
    successor: 'active',
  },
  {
    when: 'somebody wants the old zone back',
    asks: { destroy: 'roll-back' },
    then: 'Declined',
    says: /everything was undone/,
    left: [NAMES],
    successor: 'destroyed',
  },
  {
    when: 'a record that was made by hand leads to the old zone',
    answers: { 'names.led': { names: ['shop.prod.example.com'] } },
    asks: { destroy: 'approve', 'destroy-2': NOBODY_ANSWERS },
    asking: /still lead to zone03: shop\.prod\.example\.com\. Lead them to border\.zone04\.prod\S+ first/,
    then: 'done',
    zone: 'active',
    successor: 'active',
  },
  {
    when: 'names that are kept elsewhere are moved while it asks',
    answers: { 'names.led': inTurn({ names: ['*.prod.example.com'], elsewhere: 'answered' }, USUAL) },
    asks: { destroy: 'approve' },
    asking: /still lead to zone03: \*\.prod.* are kept elsewhere/,
    then: 'done',
    gone: GONE,
    zone: 'destroyed',
    successor: 'active',
  },
  {
    when: 'volumes would be lost',
    answers: { 'cluster.made': { volumes: 1, kept: 'pv-1 of default/db' } },
    then: 'Conflict',
    says: /pv-1 of default\/db/,
    changes: [],
  },
  {
    when: 'the new zone is ill when it should serve',
    answers: { 'apiserver.ready': inTurn(USUAL, fails('GateFailed', 'it has fallen ill')) },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GateFailed',
    says: /it has fallen ill/,
    successor: 'destroyed',
  },
  {
    when: 'a controller that the new zone has begun with dies once it serves',
    input: { facts: zoneFacts({ resources: [metrics] }) },
    answers: { 'objects.ready': inTurn(USUAL, USUAL, fails('NotYet', 'waiting for Deployment metrics')) },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GateFailed',
    says: /not healthy: .*Deployment metrics/,
    left: [NAMES],
    successor: 'destroyed',
  },
  {
    when: 'aborted while resolvers know the old zone',
    aborted: 'dns.leads',
    left: [NAMES],
    ...GONE_BACK,
  },
  ...PHASES.map((during): Case<'UpgradeZone'> => ({
    when: `aborted during ${during}`,
    aborted: during,
    ...GONE_BACK,
  })),
]);
