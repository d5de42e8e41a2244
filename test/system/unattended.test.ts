/**
 * The unedited files of `init --small`, under requests and faults, without a repair command. Two things spare the test hours of waiting:
 * the zone watch acts after 20 seconds instead of five minutes, with a higher daily limit, and the test triggers the backup schedule.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { assertRequests } from '../request-loss.ts';
import { until } from '../waiting.ts';
import { sampleCases } from '../sampling.ts';
import { BUCKET, DOMAIN, setInYaml } from './account.ts';
import { alice, ec2, s3, sandboxCall, state } from './like-aws/account.ts';
import { REQUESTS_PER_SECOND, startLoad } from './like-aws/load.ts';
import { pidsOf } from './like-aws/memory.ts';
import { OFFICE_ADDRESS } from './like-aws/office.ts';

const EMAIL = 'ops@example.com';
const HOST = `hello.zone01.${DOMAIN}`;
const KUBECTL = 'zonewright zone tunnel zone01 -- kubectl get pods';
const status = () => alice.json('zonewright control-plane status');
const eventually = (what, check) => until(what, 420, check, 3_000);
const answer = () => alice.run(`curl -fsS --max-time 5 https://${HOST}/`);
/** @param earlier how many of the first emails to ignore */
const emailAbout = (pattern, text = /./, earlier = 0) =>
  eventually(`an email about ${pattern}`, async () =>
    (await sandboxCall('email'))
      .slice(earlier)
      .find(({ to, subject, body }) => to === EMAIL && pattern.test(subject) && text.test(body)),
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
  'is stopped': (id) => ec2.stopInstances({ InstanceIds: [id], Force: true, SkipOsShutdown: true }),
  'is terminated': (id) => ec2.terminateInstances({ InstanceIds: [id] }),
  'stops answering': (id) => sandboxCall('links', { instances: [id], up: false }),
  // A start brings the link up again.
  async 'stays cut off'(id) {
    while ((await instancesOf('machines/*/instance')).includes(id)) {
      await FAULTS['stops answering'](id).catch(() => {});
      await sleep(500);
    }
  },
  'is to be retired': (id) => sandboxCall('retirements', { instanceId: id, inHours: 12 }),
};

/**
 * Times a recovery from the fault until the schedule has taken a backup, and then uses the zone.
 *
 * @param interrupts whether requests may fail until then, because the zone has lost its only border or worker node
 */
async function assertRecovers(t, cause, isRepaired, interrupts = false) {
  const load = await startLoad(HOST);
  t.after(() => load.stop());
  const began = performance.now();
  await cause();
  await eventually('the repair', isRepaired);
  await eventually('a backup', () => alice.run('zonewright schedule trigger backup-zone01'));
  await eventually('the service', answer);
  const tookMs = performance.now() - began;
  assert.match(await alice.run(KUBECTL), /hello.*Running/);
  const requests = await load.stop();
  t.diagnostic(`${Math.round(tookMs / 1_000)} s; ${requests.failed} of ${requests.sent} requests failed`);
  const outage = { fromMs: 0, untilMs: tookMs, maxFailures: (tookMs / 1_000) * REQUESTS_PER_SECOND };
  assertRequests(requests, { minSent: 50, outage: interrupts ? outage : undefined });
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
  await eventually('the service', answer);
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

const PROCESSES = {
  Temporal: /^[\w/-]+temporal.server/,
  'the Temporal worker': /^[\w/]+node.*workers\/main/,
  'the supervisor': /opt\/zonewright\/main/,
};
const INSTANCE_FAULTS = ['is stopped', 'is terminated', 'stops answering'];
const ifSampledForControlPlane = sampleCases(
  'control plane',
  [...Object.keys(PROCESSES), ...INSTANCE_FAULTS, 'reboots'],
  2,
);

for (const [name, pattern] of Object.entries(PROCESSES))
  test(`the control plane recovers when ${name} hangs`, ifSampledForControlPlane(name), async (t) => {
    const [id] = await instancesOf('instance/*');
    const [pid] = pidsOf(id, pattern);
    await assertRecovers(
      t,
      () => process.kill(pid, 'SIGSTOP'),
      async () => !pidsOf(id, pattern).includes(pid),
    );
  });

for (const fault of INSTANCE_FAULTS)
  test(
    `the control plane recovers when its instance ${fault}`,
    ifSampledForControlPlane(fault),
    async (t) => {
      const { instanceId } = await eventually('health', status);
      await assertRecovers(
        t,
        () => FAULTS[fault](instanceId),
        async () => (await instancesOf('instance/*')).some((id) => id !== instanceId),
      );
      assert.deepEqual(await instancesOf('instance/*'), [(await eventually('health', status)).instanceId]);
    },
  );

test(
  'the control plane recovers when its instance reboots',
  ifSampledForControlPlane('reboots'),
  async (t) => {
    const [id] = await instancesOf('instance/*');
    const [pid] = pidsOf(id, /^[\w/-]+temporal.server/);
    await assertRecovers(
      t,
      () => ec2.rebootInstances({ InstanceIds: [id] }),
      async () => !pidsOf(id).includes(pid),
    );
  },
);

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
  await assertRecovers(t, () => sandboxCall('capacity', { exhausted: [] }), status);
});

const hasNoRepair = async () => !/NodeReplace/.test(await alice.run('zonewright op list'));
const repairsSince = async (since) =>
  (await alice.json(`zonewright op list --actor watch:zone01 --since ${since}`)).operations.filter(
    ({ startedAt }) => startedAt >= since,
  );

const ROLES = ['director', 'border', 'worker'];
const ZONE_FAULTS = Object.keys(FAULTS).flatMap((fault) => ROLES.map((role) => `${role} ${fault}`));
const ifSampledForZone = sampleCases('zone', ZONE_FAULTS, 5);

for (const fault of Object.keys(FAULTS))
  for (const role of ROLES)
    test(`the zone recovers when its ${role} ${fault}`, ifSampledForZone(`${role} ${fault}`), async (t) => {
      const step = `machines/${role}-*/instance`;
      const [id] = await instancesOf(step);
      const since = new Date().toISOString();
      const isRepaired = async () =>
        (await repairsSince(since)).some(({ state }) => state === 'done') && hasNoRepair();
      const isDrained = role === 'worker' && fault === 'is to be retired';
      await assertRecovers(t, () => FAULTS[fault](id), isRepaired, role !== 'director' && !isDrained);
      const isReplaced = isDrained || ['is terminated', 'stays cut off'].includes(fault);
      assert.deepEqual(
        (await instancesOf(step)).map((one) => one !== id),
        [isReplaced],
      );
    });

test('the zone recovers when its border hangs and its director is lost while EC2 has no capacity', async (t) => {
  const [[border], [director]] = await Promise.all(
    ['border', 'director'].map((role) => instancesOf(`machines/${role}-*/instance`)),
  );
  const earlier = (await sandboxCall('email')).length;
  t.after(() => sandboxCall('capacity', { exhausted: [] }));
  async function strike() {
    await sandboxCall('capacity', { exhausted: [{}] });
    await Promise.all([FAULTS['stops answering'](border), FAULTS['is terminated'](director)]);
    await emailAbout(/NodeReplace of zone01 has ended: failed/, /InsufficientInstanceCapacity/);
    await sandboxCall('capacity', { exhausted: [] });
  }
  const isRepaired = async () =>
    (await instancesOf('machines/director-*/instance')).length === 1 && hasNoRepair();
  await assertRecovers(t, strike, isRepaired, true);
  assert.deepEqual(await instancesOf('machines/border-*/instance'), [border]);
  await emailAbout(/replace-zone01-director-0 has repaired a machine/, /./, earlier);
});

test("a mistake in the only director's settings is taken back", async () => {
  const file = join(alice.folder, 'zone.yaml');
  const before = readFileSync(file, 'utf8');
  setInYaml(file, { 'kubernetes.apiServer': { 'feature-gates': ['Nonsense=true'] } });
  const printed = await alice.run('zonewright zone update zone.yaml --yes', 1);
  writeFileSync(file, before);
  assert.match(printed, /unrecognized feature gate: Nonsense[^]*runs with its previous settings again/);
  assert.match(await alice.run(KUBECTL), /hello.*Running/);
  assert.match(await alice.run('zonewright zone update zone.yaml --plan'), /needs no changes/);
});

test('the repaired zone has not drifted, and can be restored', async () => {
  await alice.run('zonewright zone drift zone01');
  await alice.run('zonewright etcd restore zone01 latest --yes');
  await eventually('the service', answer);
  assert.match(await alice.run(KUBECTL), /hello.*Running/);
});
