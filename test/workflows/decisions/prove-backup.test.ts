import { fails, inSequence, DEFAULT_REPLY } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { activeZone } from './zones.ts';

const world = activeZone();
const input = { backup: 'nightly' };
const abandoned = world.copy();
abandoned.backups = 'abandoned';

decisionTable({ type: 'ProveBackup', world, input }, [
  {
    when: 'the backup is intact',
    then: 'done',
    changes: ['backup.deliverKey', 'etcd.prove', 'backup.proven'],
  },
  {
    when: 'the context has a replica',
    answers: { 'backup.replica': { bucket: 'copies' } },
    then: 'done',
    changes: ['backup.deliverKey', 'etcd.prove', 'backup.proven', 'backup.replicate'],
  },
  {
    when: 'the backup has a canary but no recovery set',
    answers: {
      'backup.deliverKey': { keyId: undefined, serviceCidr: undefined },
      'etcd.prove': ({ apiServer }) => (apiServer === undefined ? DEFAULT_REPLY : fails('GateFailed')),
    },
    then: 'done',
  },
  {
    when: 'the backup is damaged',
    answers: {
      'etcd.prove': {
        verdict: 'not proven',
        checks: [{ check: 'keys', outcome: 'differs', text: '3 of 4' }],
      },
    },
    then: 'GateFailed',
    message: /is not proven: /,
  },
  {
    when: 'the backup cannot be read and the question times out',
    answers: { 'etcd.prove': fails('CloudRefused') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'CloudRefused',
  },
  {
    when: 'the backup is read on a retry',
    answers: { 'etcd.prove': inSequence(fails('CloudRefused'), DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
  },
  { when: 'it is aborted during the comparison', aborted: 'etcd.prove', then: 'Aborted' },
  { when: 'it is cancelled during the comparison', cancelled: 'etcd.prove', then: 'Aborted' },
]);

decisionTable({ type: 'ProveBackup', world: abandoned, input }, [
  { when: 'the backup has no snapshot', then: 'Conflict', message: /it is abandoned/, changes: [] },
]);
