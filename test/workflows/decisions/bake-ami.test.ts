import { fails, inSequence, DEFAULT_REPLY } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { World } from './world.ts';

const recipe = {
  name: 'zone',
  digest: 'a'.repeat(64),
  archiveSha256: 'b'.repeat(64),
  architecture: 'x86_64' as const,
  instanceType: 'm6i.large',
  options: { encrypted: true, imdsV2Only: true },
};
const content = {
  accountId: '123456789012',
  region: 'us-east-1',
  sourceImageId: 'ami-0123456789abcdef0',
  recipe,
};
const zoneProxy = { address: 'zones.test:7234' };
const IMAGE = ['image', 'verification'];
const broken = fails('MachineFailed', 'apt: no such package');

const phases = [
  'instance.create builder',
  'instance.state',
  'bake.result',
  'image.create image',
  'image.ready image',
];

decisionTable({ type: 'BakeAmi', world: new World(), input: { content, availabilityZone: 'us-east-1a' } }, [
  { when: 'the builder and the boot test succeed', then: 'done', left: IMAGE },
  {
    when: 'the account has a role for builders, and refuses new ones',
    answers: {
      'bake.profile': 'zonewright-builder-us-east-1',
      'role.create': fails('CloudRefused', 'denied'),
    },
    then: 'done',
    left: IMAGE,
  },
  {
    when: 'the image already exists',
    answers: { 'image.find': { id: 'ami-1', name: 'zone' } },
    then: 'done',
    changes: [],
  },
  {
    when: 'the builder fails and the question times out',
    answers: { 'bake.result': broken },
    asks: { 'failure-1': NO_ANSWER },
    then: 'MachineFailed',
    message: /apt: no such package/,
  },
  {
    when: 'the first builder fails and the user retries',
    answers: { 'bake.result': inSequence(broken, DEFAULT_REPLY) },
    asks: { 'failure-1': 'retry' },
    then: 'done',
    left: IMAGE,
  },
  {
    when: 'the boot test fails',
    answers: { 'bake.result': inSequence(DEFAULT_REPLY, broken) },
    asks: { 'failure-1': 'roll-back' },
    then: 'MachineFailed',
  },
  {
    when: 'the boot test fails, and the image is kept',
    answers: { 'bake.result': inSequence(DEFAULT_REPLY, broken) },
    asks: { 'failure-1': 'keep' },
    then: 'MachineFailed',
    left: ['image'],
  },
  { when: 'the probe reaches the zone proxy', input: { zoneProxy }, then: 'done', left: IMAGE },
  {
    when: 'the probe does not reach the zone proxy',
    input: { zoneProxy },
    answers: {
      'bake.result': {
        ok: true,
        seconds: 30,
        checks: [{ check: 'zone proxy', ok: false, problem: 'timed out' }],
      },
    },
    then: 'GateFailed',
    message: /zones\.test:7234 from an instance in AWS: timed out/,
  },
  ...phases.map((during): Case<'BakeAmi'> => ({
    when: `it is aborted during ${during}`,
    aborted: during,
    then: 'Aborted',
  })),
  { when: 'it is cancelled while the builder is running', cancelled: 'instance.state', then: 'Aborted' },
]);
