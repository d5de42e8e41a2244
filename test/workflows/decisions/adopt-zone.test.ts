import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';

const strays = [{ kind: 'vpc' as const, id: 'vpc-of-nobody' }];

decisionTable({ type: 'AdoptZone', world: activeZone(), input: {} }, [
  { when: 'every step passes', then: 'done', changes: ['zone.revive'] },
  {
    when: 'a resource is not in the manifest',
    answers: { 'zone.found': { strays } },
    then: 'done',
    changes: ['zone.revive'],
  },
  {
    when: 'a resource is not in the manifest, with --remove',
    input: { remove: true },
    answers: { 'zone.found': { strays } },
    then: 'done',
    changes: ['sweep.remove', 'zone.revive'],
  },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
  {
    when: 'the zone watch cannot be started',
    answers: { 'zone.revive': fails('CloudRefused', 'no') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'CloudRefused',
    changes: ['zone.revive'],
  },
]);
