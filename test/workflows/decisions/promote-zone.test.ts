import { fails, inSequence, DEFAULT_REPLY } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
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

decisionTable({ type: 'PromoteZone', world, input: {} }, [
  {
    when: 'the DNS records are switched',
    then: 'done',
    left: [NAMES],
    changes: [...MOVED, 'environment.note'],
  },
  {
    when: 'the zone gets 10% of the traffic, with a health check for each zone',
    input: { share: 10 },
    then: 'done',
    left: [...CHECKS, NAMES],
  },
  {
    when: 'a partial promotion is aborted',
    input: { share: 10 },
    aborted: 'dns.leads',
    then: 'Aborted',
    message: /everything was undone/,
  },
  {
    when: 'it is asked to withdraw records that point at another zone',
    input: { withdraw: true },
    then: 'Conflict',
    changes: [],
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'a name belongs to another domain',
    input: { names: ['www.example.org'] },
    then: 'InvalidInput',
    message: /"www\.example\.org" — expected "prod\.example\.com" or one of its subdomains/,
    changes: [],
  },
  {
    when: 'another promotion is running',
    answers: { 'environment.note': fails('Conflict') },
    then: 'Conflict',
    changes: ['environment.note'],
  },
  {
    when: 'another client has changed the records',
    then: 'ForeignResource',
    answers: { 'environment-names.create': fails('ForeignResource') },
    asks: { 'failure-1': 'roll-back' },
  },
  {
    when: 'it is aborted before the records are changed',
    aborted: 'environment.note',
    then: 'Aborted',
    changes: ['environment.note', 'environment.note'],
  },
  {
    when: 'it is aborted while resolvers still cache the old records',
    aborted: 'dns.leads',
    then: 'Aborted',
    message: /everything was undone/,
    changes: MOVED_BACK,
  },
  {
    when: 'a name server never returns the new records',
    answers: { 'dns.leads': fails('NotYet') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    changes: MOVED_BACK,
  },
  {
    when: 'it would roll back to a zone that is down, and gets no answer',
    answers: { 'dns.leads': fails('NotYet'), 'apiserver.ready': fails('NotYet', 'no answer') },
    asks: { 'failure-1': NO_ANSWER, 'failure-2': NO_ANSWER },
    then: 'GaveUp',
    message: /would point DNS at zone02, but zone02 is not healthy/,
    left: [NAMES],
  },
  {
    when: 'a name server lags and the user retries',
    then: 'done',
    left: [NAMES],
    answers: { 'dns.leads': inSequence(fails('GateFailed'), DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
  },
]);
