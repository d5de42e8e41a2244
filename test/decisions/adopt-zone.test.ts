import { fails } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const strays = [{ kind: 'vpc' as const, id: 'vpc-of-nobody' }];

decisions({ type: 'AdoptZone', world: activeZone(), input: {} }, [
  { when: 'nothing is in the way', then: 'done', changes: ['zone.revive'] },
  {
    when: 'something is in no manifest',
    answers: { 'zone.found': { strays } },
    then: 'done',
    changes: ['zone.revive'],
  },
  {
    when: 'it may remove that',
    input: { remove: true },
    answers: { 'zone.found': { strays } },
    then: 'done',
    changes: ['sweep.remove', 'zone.revive'],
  },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'the watch cannot be begun',
    answers: { 'zone.revive': fails('CloudRefused', 'no') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'CloudRefused',
    changes: ['zone.revive'],
  },
]);
