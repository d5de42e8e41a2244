import { fails, inTurn, USUAL } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const input = { backup: 'nightly' };
const abandoned = world.copy();
abandoned.backups = 'abandoned';

decisions({ type: 'ProveBackup', world, input }, [
  { when: 'it is whole', then: 'done' },
  {
    when: 'it is damaged',
    answers: {
      'etcd.prove': {
        verdict: 'not proven',
        checks: [{ check: 'keys', outcome: 'differs', text: '3 of 4' }],
      },
    },
    then: 'GateFailed',
    says: /is not proven: /,
  },
  {
    when: 'it cannot be read, and nobody answers',
    answers: { 'etcd.prove': fails('CloudRefused') },
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'CloudRefused',
  },
  {
    when: 'it cannot be read at first',
    answers: { 'etcd.prove': inTurn(fails('CloudRefused'), USUAL) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
  },
  { when: 'aborted while it is compared', aborted: 'etcd.prove', then: 'Aborted' },
  { when: 'cancelled while it is compared', cancelled: 'etcd.prove', then: 'Aborted' },
]);

decisions({ type: 'ProveBackup', world: abandoned, input }, [
  { when: 'it has no snapshot', then: 'Conflict', says: /it is abandoned/, changes: [] },
]);
