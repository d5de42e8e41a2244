import { fails } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const PARTS = world.stepsBelow('').filter((step) => world.manifest?.shared.includes(step) !== true);
/** The manifest says again what it said before. */
const GIVEN_BACK = { then: 'Aborted', changes: ['manifest.hold', 'manifest.note'], zone: 'active' } as const;

decisions({ type: 'DestroyZone', world, input: {} }, [
  { when: 'nothing is in the way', then: 'done', gone: PARTS },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'the manifest is held by another',
    answers: { 'manifest.hold': fails('Conflict') },
    then: 'Conflict',
    changes: ['manifest.hold'],
  },
  {
    when: 'a machine cannot be terminated',
    answers: { 'instance.delete': fails('CloudRefused') },
    then: 'Leftover',
    says: /worker-0/,
    gone: 'some',
  },
  {
    when: 'aborted while its machines go',
    aborted: 'instance.delete machines/worker-0/instance',
    then: 'Aborted',
    says: /the destruction of .* has begun, and that stays/,
    gone: 'some',
  },
  {
    when: 'its cluster has made load balancers',
    answers: { 'cluster.made': { loadBalancers: 2 } },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its load balancers do not go, and nobody answers',
    asks: { 'released-1': NOBODY_ANSWERS },
    answers: {
      'cluster.made': { loadBalancers: 2 },
      'cluster.released': fails('NotYet', 'the load balancer of default/shop (lb-1)'),
    },
    then: 'done',
    gone: PARTS,
  },
  {
    when: 'its machines are gone, and nobody can ask its cluster',
    then: 'done',
    gone: PARTS,
    answers: { 'cluster.made': fails('CloudUnavailable') },
  },
  { when: 'aborted while the zone is taken over', aborted: 'manifest.hold', ...GIVEN_BACK },
  { when: 'aborted before anything went', aborted: 'manifest.nextToGo', ...GIVEN_BACK },
  { when: 'cancelled before anything went', cancelled: 'manifest.hold', ...GIVEN_BACK },
]);
