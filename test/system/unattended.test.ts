/**
 * The unedited files of `init --small`, under faults, without a repair command. Two things spare the test hours of waiting:
 * the zone watch acts after 20 seconds instead of five minutes, with a higher daily limit, and the test starts the backups.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from '../waiting.ts';
import { BUCKET, DOMAIN } from './account.ts';
import { alice, ec2, s3, sandboxCall, state } from './like-aws/account.ts';
import { pidsOf } from './like-aws/memory.ts';
import { OFFICE_ADDRESS } from './like-aws/office.ts';

const EMAIL = 'ops@example.com';
const KUBECTL = 'zonewright zone tunnel zone01 -- kubectl get pods';
const status = () => alice.json('zonewright control-plane status');
const eventually = (what, check) => until(what, 420, check, 3_000);
const answer = () => alice.run(`curl -fsS --max-time 5 https://hello.zone01.${DOMAIN}/`);
const emailAbout = (pattern) =>
  eventually(`an email about ${pattern}`, async () =>
    (await sandboxCall('email')).find(({ to, subject }) => to === EMAIL && pattern.test(subject)),
  );

async function instancesOf(step) {
  const Filters = [
    { Name: 'tag:zonewright:step', Values: [step] },
    { Name: 'instance-state-name', Values: ['pending', 'running', 'stopping', 'stopped'] },
  ];
  return (await ec2.describeInstances({ Filters })).Reservations.flatMap(({ Instances }) =>
    Instances.map(({ InstanceId }) => InstanceId),
  );
}

const FAULTS = {
  'is stopped': (id) => ec2.stopInstances({ InstanceIds: [id], Force: true }),
  'is terminated': (id) => ec2.terminateInstances({ InstanceIds: [id] }),
  'stops answering': (id) => sandboxCall('links', { instances: [id], up: false }),
  'is to be retired': (id) => sandboxCall('retirements', id),
};

/** Times a recovery from the fault until a backup has been taken, and then uses the zone. */
async function assertRecovers(t, isRepaired) {
  const began = performance.now();
  await eventually('the repair', isRepaired);
  await eventually('a backup', () => alice.run('zonewright etcd backup zone01 --yes'));
  await eventually('the service', answer);
  t.diagnostic(`${Math.round((performance.now() - began) / 1_000)} s`);
  assert.match(await alice.run(KUBECTL), /hello.*Running/);
}

test('status and doctor warn until the address is confirmed', async () => {
  await alice.run(
    `zonewright init --region ${state.region} --domain ${DOMAIN} --small --email ${EMAIL} --ssh-from ${OFFICE_ADDRESS}/32`,
  );
  await sandboxCall('quotas', { vCpus: 16 });
  assert.match(await alice.run('zonewright control-plane up --yes'), /gets no alerts until/);
  await sandboxCall('domains', { domain: DOMAIN });
  assert.match(await alice.run('zonewright doctor'), /gets no alerts until/);
  await sandboxCall('email/confirm', EMAIL);
  const { warnings, usage } = await status();
  assert.deepEqual(warnings, []);
  assert.ok(usage.memoryPercent > 0);
});

test('a new zone has its protections', async () => {
  await alice.run('zonewright zone create zone.yaml --yes');
  await alice.run('zonewright service apply services.yml --zone zone01 --yes');
  assert.doesNotMatch(
    await alice.run('zonewright zone health zone01'),
    /selfReplace|etcdVolume|has no watch|not checked/,
  );
  await alice.run('zonewright zone watch zone01 --after 20s --most 20');
});

test('a question and a failure reach the address', async () => {
  await alice.run(
    'zonewright service roll zone01 hello --image registry.zonewright.test/hello:3 --on-failure ask --yes --detach',
  );
  assert.match(
    (await emailAbout(/RollingServiceUpdate of zone01 asks/)).body,
    /op explain roll-zone01-hello/,
  );
  await alice.run('zonewright op decide roll-zone01-hello roll-back');
  await emailAbout(/RollingServiceUpdate of zone01 has ended: failed/);
});

for (const [name, pattern] of Object.entries({
  Temporal: /^[\w/-]+temporal.server/,
  'the Temporal worker': /^[\w/]+node.*workers\/main/,
  'the supervisor': /opt\/zonewright\/main/,
}))
  test(`the control plane recovers when ${name} hangs`, async (t) => {
    const [id] = await instancesOf('instance/*');
    const [pid] = pidsOf(id, pattern);
    process.kill(pid, 'SIGSTOP');
    await assertRecovers(t, async () => !pidsOf(id, pattern).includes(pid));
  });

for (const fault of ['is stopped', 'is terminated', 'stops answering'])
  test(`the control plane recovers when its instance ${fault}`, async (t) => {
    const { instanceId } = await eventually('health', status);
    await FAULTS[fault](instanceId);
    await assertRecovers(t, async () => (await instancesOf('instance/*')).some((id) => id !== instanceId));
    assert.deepEqual(await instancesOf('instance/*'), [(await eventually('health', status)).instanceId]);
  });

test('the control plane recovers when its instance reboots', async (t) => {
  const [id] = await instancesOf('instance/*');
  const [pid] = pidsOf(id, /^[\w/-]+temporal.server/);
  await ec2.rebootInstances({ InstanceIds: [id] });
  await assertRecovers(t, async () => !pidsOf(id).includes(pid));
});

test('while EC2 has no capacity, the alarm fires and an administrator still has kubectl and SSH', async (t) => {
  const [id] = await instancesOf('instance/*');
  await sandboxCall('capacity', { exhausted: [{}] });
  t.after(() => sandboxCall('capacity', { exhausted: [] }));
  await FAULTS['is stopped'](id);
  await eventually('its end', async () => pidsOf(id).length === 0);
  assert.doesNotMatch(JSON.stringify(await sandboxCall('email')), /ALARM/);
  await sandboxCall('alarms/skip-minutes', 12);
  assert.match((await emailAbout(/^ALARM.*control-plane-down/)).body, /control-plane up/);
  assert.match(await alice.run(KUBECTL), /hello.*Running/);
  assert.equal(await alice.run('zonewright zone ssh zone01 border -- whoami'), 'root\n');
  const { Contents } = await s3.listObjectsV2({ Bucket: BUCKET, Prefix: 'zones/zone01/access/' });
  const { Body } = await s3.getObject({ Bucket: BUCKET, Key: Contents.at(-1).Key });
  assert.match(JSON.parse(await Body.transformToString()).emergency, /Cannot reach Temporal/);
  await sandboxCall('capacity', { exhausted: [] });
  await assertRecovers(t, status);
});

for (const fault of ['stops answering', 'is terminated', 'is to be retired'])
  for (const role of ['director', 'border', 'worker'])
    test(`the zone recovers when its ${role} ${fault}`, async (t) => {
      const step = `machines/${role}-*/instance`;
      const [id] = await instancesOf(step);
      await FAULTS[fault](id);
      await assertRecovers(t, async () => {
        const now = await instancesOf(step);
        return (
          now.length === 1 && now[0] !== id && !/NodeReplace/.test(await alice.run('zonewright op list'))
        );
      });
    });

test('the repaired zone has not drifted, and can be restored', async () => {
  await alice.run('zonewright zone drift zone01');
  await alice.run('zonewright etcd restore zone01 latest --yes');
  await eventually('the service', answer);
  assert.match(await alice.run(KUBECTL), /hello.*Running/);
});
