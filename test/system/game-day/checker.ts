/** What must be true whenever a zone has settled. It uses only the CLI, kubectl and HTTP. */
import assert from 'node:assert/strict';
import { inventory, OUTLIVES_ZONE, until } from '../cli.ts';
import { kubectl, mustRun, read, ZONE, runAs } from './commands.ts';
import { HEALTH_URL } from './control-plane.ts';

const namesOf = (objects) => objects.map(({ metadata }) => metadata.name).toSorted();

async function assertServiceRuns(service, borders, pods) {
  const { spec } = await read(`service show ${ZONE} ${service} --json`);
  const own = pods.filter(({ metadata }) => metadata.name.startsWith(`${service}-`));
  assert.deepEqual(
    own.map((pod) => [pod.spec.containers[0].image, pod.status.phase]),
    Array.from({ length: spec.num_instances }, () => [spec.containers[0].image, 'Running']),
  );
  for (const { publicIp } of borders)
    for (const _ of [...own, ...own]) {
      const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(5_000) };
      const response = await fetch(`http://${publicIp}/${service}/`, options);
      assert.equal((await response.text()).trim(), spec.containers[0].environment.VERSION);
    }
}

async function assertReportedRuns(day) {
  const { machines } = await read(`node list ${ZONE} --json`);
  const { director, border, worker } = Object.groupBy(machines, ({ role }) => role);
  assert.deepEqual([director.length, border.length], [3, 2]);
  assert.ok(worker.length >= 3, `only ${worker.length} worker nodes are left`);
  const gone = [...day.reclaimed, ...day.outdated];
  assert.deepEqual(
    worker.filter(({ instanceId }) => gone.includes(instanceId)),
    [],
  );
  const { items } = await read(kubectl('get nodes,pods,secrets -A -o json'));
  const { Node, Pod, Secret } = Object.groupBy(items, ({ kind }) => kind);
  assert.deepEqual(new Set(namesOf(Node)), new Set(worker.map(({ node }) => node)));
  assert.deepEqual(namesOf(Node.filter(({ spec }) => spec.unschedulable || spec.taints)), []);
  for (const service of ['web', 'api']) await assertServiceRuns(service, border, Pod);
  const written = Secret.filter(({ metadata }) => metadata.namespace === 'shop');
  assert.deepEqual(new Set(written.map(({ data }) => atob(data.value))), new Set(day.acknowledged));
  return true;
}

export async function checkZone(day) {
  // Kubernetes may still be moving the pods of a replaced node.
  await until('what is reported to be what runs', 90, () => assertReportedRuns(day), 5_000);
  await mustRun(`zone drift ${ZONE}`);
  assert.equal((await fetch(HEALTH_URL)).status, 200);
}

/** The schedule's next backup, which is brought forward, must be proven and reach the replica. */
export async function checkBackupsContinue() {
  assert.deepEqual((await read(`zone health ${ZONE} --json`)).warnings, []);
  const since = new Date(Date.now() - 30_000).toISOString();
  const trigger = async () => {
    const { code, stderr } = await runAs('alice', `schedule trigger backup-${ZONE}`);
    // The schedule may just have started a backup by itself.
    return stderr.includes('is still running') ? undefined : { code, stderr };
  };
  const { code, stderr } = await until('the schedule to be free', 120, trigger, 5_000);
  assert.equal(code, 0, stderr);
  const isCopied = async () => {
    const { copies } = await read(`etcd backups ${ZONE} --replica --json`);
    return copies.some(
      ({ state, startedAt, record }) =>
        state === 'proven' && startedAt > since && record.claim.actor.startsWith('schedule:'),
    );
  };
  await until('a new scheduled backup in the replica', 300, isCopied, 5_000);
}

export async function checkNothingIsLeft(before) {
  const isLeft = (one) =>
    !before.includes(one) &&
    !OUTLIVES_ZONE.test(one) &&
    !/^s3-prefix \S+(-replica\/|\/approvals\/spent)/.test(one);
  assert.deepEqual((await inventory()).filter(isLeft), []);
  assert.deepEqual((await read('schedule list --json')).schedules, []);
  await until(
    'all operations to end',
    90,
    async () => (await read('op list --json')).operations.length === 0,
    3_000,
  );
}
