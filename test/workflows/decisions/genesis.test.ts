/** The operations on a zone whose first director is a host outside EC2. */
import assert from 'node:assert/strict';
import { planUpdate } from '../../../domain/plans/zone/update.ts';
import { ruleDiffLines } from '../../../domain/zone/state/amend.ts';
import { withoutManifestEntries } from '../../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { GENESIS, HOSTS } from '../../domain/genesis-fixtures.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable, type Case } from './decisions.ts';
import { NO_ANSWER, type Run } from './run.ts';
import { World } from './world.ts';
import { activeZone } from './zones.ts';

const world = activeZone({ hosts: HOSTS }, { genesis: GENESIS });
const { manifest = assert.fail() } = world;
const HOST = 'machines/director-3/';
const LEFT_ON_HOST =
  /everything was undone; if the host at 192\.168\.10\.5 has run its script, it keeps its programs, keys and data: .*"leave"/;
const launched = ({ cloud }: Run) => cloud.calls.filter((call) => call.startsWith('instance.create'));

const creation = { spec: zoneSpec({ hosts: HOSTS }), facts: zoneFacts({ genesis: GENESIS }) };
decisionTable({ type: 'CreateZone', world: new World(), input: creation }, [
  {
    when: 'the genesis host comes after a while',
    answers: { 'host.ready': inSequence(fails('NotYet'), fails('NotYet'), DEFAULT_REPLY) },
    then: 'done',
    zone: 'active',
    left: world.stepsBelow(''),
    check: ({ cloud: { calls } }) =>
      assert.deepEqual(
        calls.filter((call) => /^(instance\.create|host\.ready)/.test(call)),
        [
          'instance.create machines/border-0/instance',
          ...Array.from({ length: 3 }, () => `host.ready ${HOST}instance`),
          'instance.create machines/worker-0/instance',
        ],
      ),
  },
  {
    when: 'the token expires unused and the question times out',
    answers: { 'host.ready': fails('GateFailed', 'its join token expired unused') },
    asks: { 'failure-1': NO_ANSWER },
    then: 'GateFailed',
    message: LEFT_ON_HOST,
    zone: 'destroyed',
    left: manifest.shared,
    check: (run) => assert.deepEqual(launched(run), ['instance.create machines/border-0/instance']),
  },
  ...[`host.ready ${HOST}instance`, `machine-certificates.create ${HOST}certificates`, 'pod.answers'].map(
    (during): Case<'CreateZone'> => ({
      when: `it is aborted during ${during}`,
      aborted: during,
      then: 'Aborted',
      message: LEFT_ON_HOST,
      zone: 'destroyed',
      left: manifest.shared,
    }),
  ),
  {
    when: 'it is aborted before the host could have claimed its token',
    aborted: 'dns.delegated',
    then: 'Aborted',
    message: /everything was undone(?!; if the host)/,
    left: manifest.shared,
  },
  {
    when: 'a hand-written input asks for three directors',
    input: { spec: zoneSpec({ hosts: HOSTS, director: { instanceType: 't3.medium', count: 3 } }) },
    then: 'InvalidInput',
    message: /director\.count/,
    changes: [],
  },
]);

const ec2Director = activeZone().stepsBelow('machines/director-0/');
const memberships = ['member-discovery', 'member-kubernetes', 'voter-discovery', 'voter-kubernetes'].map(
  (name) => `machines/director-0/etcd-${name}`,
);
const host = { machine: 'director-3', instanceId: GENESIS.id };

decisionTable({ type: 'NodeReplace', world, input: host }, [
  {
    when: 'an EC2 director takes over from the genesis host',
    then: 'done',
    left: [...ec2Director, ...memberships].toSorted(),
    gone: world.stepsBelow(HOST),
    check: ({ cloud }) => {
      const after = cloud.world.manifest ?? assert.fail();
      assert.equal(after.facts?.genesis, undefined);
      const { rules, moves } = planUpdate(after, after, nodeUserData);
      assert.deepEqual(moves, []);
      assert.ok(rules.flatMap(ruleDiffLines).includes('− in tcp 2380 from 192.168.10.5/32 (etcd peers)'));
    },
  },
]);

decisionTable({ type: 'EtcdRestore', world, input: { backup: 'nightly', recover: true } }, [
  {
    when: 'the zone still has its genesis host',
    then: 'Conflict',
    message: /cannot stop director-3/,
    changes: [],
  },
]);

const withoutHost = world.copy();
withoutHost.things = world.things.filter(({ owner }) => !owner.step.startsWith(HOST));
withoutHost.manifest = withoutManifestEntries(manifest, world.stepsBelow(HOST), manifest.updatedAt);

decisionTable({ type: 'EtcdRestore', world: withoutHost, input: { backup: 'nightly', recover: true } }, [
  { when: 'the lost genesis host has been removed', then: 'done', left: ec2Director },
]);
