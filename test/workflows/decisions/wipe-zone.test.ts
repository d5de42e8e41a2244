import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';

const known = activeZone();
const world = known.copy();
world.manifest = undefined;

decisionTable({ type: 'WipeZone', world, input: {} }, [
  { when: 'every step passes', then: 'done', gone: 'some', changes: ['schedules.remove', 'zone.wiped'] },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'a resource is never deleted',
    answers: { 'zone.wiped': fails('NotYet', 'vpc-1 is left') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GaveUp',
    message: /vpc-1 is left/,
  },
]);
decisionTable({ type: 'WipeZone', world: known, input: {} }, [
  {
    when: 'the zone still has a manifest',
    then: 'Conflict',
    message: /zonewright zone destroy zone03/,
    changes: [],
  },
]);
