/** Compares a settled zone with the model, as EC2, Kubernetes and HTTP clients see it, and then as the CLI reports it. */
import assert from 'node:assert/strict';
import { eventually } from '../../waiting.ts';
import { inventory, OUTLIVES_ZONE, until } from '../cli.ts';
import { mustRun, objects, podsOf, read, runAs, running, ZONE } from './commands.ts';
import { HEALTH_URL } from './control-plane.ts';
import { SERVICES } from './model.ts';

export const versionOf = (pod) => pod.spec.containers[0].env.find(({ name }) => name === 'VERSION').value;

export const isServing = ({ metadata, status }) =>
  !metadata.deletionTimestamp &&
  status.conditions?.some((one) => one.type === 'Ready' && one.status === 'True');

export const secretValues = async () =>
  (await objects('secrets', '-n', 'shop')).map(({ data }) => atob(data.value));

/** Every border answers with the committed version, and with no other. */
export async function assertAnswers(model, service) {
  const { version, count } = model.committed(service);
  const borders = await running('border');
  assert.notEqual(borders.length, 0, 'no border is running');
  for (const [name, { publicIp }] of borders)
    for (let sent = 0; sent < 2 * count; sent++) {
      const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(5_000) };
      const response = await fetch(`http://${publicIp}/${service}/`, options);
      const answer = response.ok ? (await response.text()).trim() : `status ${response.status}`;
      assert.equal(answer, version, `${name} answers ${answer}, expected ${version}`);
    }
}

export async function assertServiceRuns(model, service) {
  const { version, count } = model.committed(service);
  assert.deepEqual(
    (await podsOf(service)).map((pod) => `${versionOf(pod)} ${isServing(pod) ? 'serves' : 'does not serve'}`),
    Array.from({ length: count }, () => `${version} serves`),
  );
  await assertAnswers(model, service);
}

async function assertMachinesRun(model) {
  const [directors, borders, workers] = await Promise.all(['director', 'border', 'worker'].map(running));
  assert.deepEqual([directors.length, borders.length], [model.directors, model.borders]);
  const { min, max } = model.workers;
  assert.ok(
    workers.length >= min && workers.length <= max,
    `${workers.length} worker nodes run, expected ${min} to ${max}`,
  );
  const ids = workers.map(([, { id }]) => id);
  const gone = [...model.lost, ...model.outdated];
  assert.deepEqual(
    ids.filter((id) => gone.includes(id)),
    [],
  );
  const nodes = await objects('nodes');
  assert.deepEqual(new Set(nodes.map(({ metadata }) => metadata.name.split('.')[0])), new Set(ids));
  assert.deepEqual(
    nodes.filter(({ spec }) => spec.unschedulable || spec.taints).map(({ spec }) => spec),
    [],
  );
}

async function assertReports(model) {
  const { machines } = await read(`node list ${ZONE} --json`);
  assert.deepEqual(
    new Set(machines.map(({ instanceId }) => instanceId)),
    new Set((await running('')).map(([, { id }]) => id)),
  );
  for (const service of SERVICES) {
    const { version, count } = model.committed(service);
    const { spec } = await read(`service show ${ZONE} ${service} --json`);
    assert.deepEqual([/"(\w+-v\d+)"/.exec(JSON.stringify(spec))?.[1], spec.num_instances], [version, count]);
  }
}

export async function checkZone({ model, clients }) {
  const matchesModel = async () => {
    await assertMachinesRun(model);
    for (const service of SERVICES) await assertServiceRuns(model, service);
    assert.deepEqual(new Set(await secretValues()), new Set(model.secrets));
  };
  // Kubernetes may still be moving the pods of a replaced node.
  await eventually(matchesModel, 90, 3_000);
  const { length } = await running('worker');
  model.workers = { min: length, max: length };
  await clients.mustGetCommitted(model);
  // A drift check that a user starts exits with 0 whatever it finds.
  const [drift] = await Promise.all([mustRun(`zone drift ${ZONE} --json`), assertReports(model)]);
  assert.deepEqual(JSON.parse(drift).result.differences, []);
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

/** The replica, spent approvals and the sealed manifests of services outlive a zone. */
export async function checkNothingIsLeft(before) {
  const isLeft = (one) =>
    !before.includes(one) &&
    !OUTLIVES_ZONE.test(one) &&
    !/^s3-prefix \S+(-replica\/|\/approvals\/spent|\/secrets\/manifests )/.test(one);
  assert.deepEqual((await inventory()).filter(isLeft), []);
  assert.deepEqual((await read('schedule list --json')).schedules, []);
  await until(
    'all operations to end',
    90,
    async () => (await read('op list --json')).operations.length === 0,
    3_000,
  );
}
