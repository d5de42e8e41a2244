import { fails } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const known = activeZone();
const world = known.copy();
world.manifest = undefined;

decisions({ type: 'WipeZone', world, input: {} }, [
  { when: 'nothing is in the way', then: 'done', gone: 'some', changes: ['zone.wiped'] },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'something never goes',
    answers: { 'zone.wiped': fails('NotYet', 'vpc-1 is left') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GaveUp',
    says: /vpc-1 is left/,
  },
]);
decisions({ type: 'WipeZone', world: known, input: {} }, [
  { when: 'the manifest is there', then: 'Conflict', says: /zonewright zone destroy zone03/, changes: [] },
]);
