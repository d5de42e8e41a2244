import { fails, inTurn, USUAL } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const TTL = 3_600;
/** Another zone is promoted. */
world.recordSets = [
  {
    Name: String.raw`\052.prod.example.com.`,
    Type: 'CNAME',
    TTL,
    ResourceRecords: [{ Value: 'border.zone02.prod.example.com' }],
  },
];
const NAMES = 'environment/names';
const CHECKS = ['environment/health-of-zone02', 'environment/health-of-zone03'];
const MOVED = [
  'environment.note',
  ...['create', 'ready'].map((verb) => `environment-names.${verb} ${NAMES}`),
];
const MOVED_BACK = [...MOVED, `environment-names.delete ${NAMES}`, 'environment.note'];

decisions({ type: 'PromoteZone', world, input: {} }, [
  {
    when: 'the names follow',
    then: 'done',
    left: [NAMES],
    changes: [...MOVED, 'environment.note'],
  },
  {
    when: 'a tenth of those who come follows, and both zones are looked after',
    input: { share: 10 },
    then: 'done',
    left: [...CHECKS, NAMES],
  },
  {
    when: 'a share is taken back',
    input: { share: 10 },
    aborted: 'dns.leads',
    then: 'Aborted',
    says: /everything was undone/,
  },
  {
    when: 'the names of another zone shall lead nowhere',
    input: { withdraw: true },
    then: 'Conflict',
    changes: [],
  },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'a name is of another domain',
    input: { names: ['www.example.org'] },
    then: 'InvalidInput',
    says: /"www\.example\.org" — expected "prod\.example\.com", or a name below it/,
    changes: [],
  },
  {
    when: 'another promotion is at work',
    answers: { 'environment.note': fails('Conflict') },
    then: 'Conflict',
    changes: ['environment.note'],
  },
  {
    when: 'somebody else moved the names',
    then: 'ForeignResource',
    answers: { 'environment-names.create': fails('ForeignResource') },
    asks: { 'failure-1': 'roll-back' },
  },
  {
    when: 'aborted before the names are moved',
    aborted: 'environment.note',
    then: 'Aborted',
    changes: ['environment.note', 'environment.note'],
  },
  {
    when: 'aborted while the old answer is remembered',
    aborted: 'dns.leads',
    then: 'Aborted',
    says: /everything was undone/,
    changes: MOVED_BACK,
  },
  {
    when: 'a name server never answers as it shall',
    answers: { 'dns.leads': fails('NotYet') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GaveUp',
    changes: MOVED_BACK,
  },
  {
    when: 'a name server is late, and a person waits on',
    then: 'done',
    left: [NAMES],
    answers: { 'dns.leads': inTurn(fails('GateFailed'), USUAL) },
    asks: { 'failure-1': 'retry' },
  },
]);
