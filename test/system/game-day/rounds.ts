/** A round starts routine work, lets something break, and then needs urgent work done before any question is answered. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { drawPoints, sampleAt, seed } from '../../sampling.ts';
import { OwnZone } from '../../zone/own-zone.ts';
import { checkZone } from './checker.ts';
import { FOLDER, kubectl, mustRun, read, record, runAs, ZONE } from './commands.ts';
import { DISASTERS, FAULTS } from './faults.ts';
import { complete, settle, start } from './operator.ts';

export class Day {
  /** The values of the Secrets that must exist. */
  acknowledged = [];
  /** The ids of the instances that EC2 has reclaimed, and of those that an update must have replaced. */
  reclaimed = [];
  outdated = [];
  /** What remains to be done once the round's zone has settled and was checked. */
  afterRound = [];
  zone = new OwnZone(6);
  zoneFile = this.zone.file({
    'border.count': 2,
    'director.count': 3,
    workers: [
      { instanceType: 't3.medium', count: 1 },
      { instanceType: 't3.large', count: 2, maxSurge: 2, spot: true },
    ],
    selfReplace: { afterSeconds: 15, most: 20 },
    backups: { every: '10m', keep: { last: 50 } },
  });
  #draws = 0;
  #names = 0;

  draw = (choices) => choices[drawPoints(`game day ${this.#draws++}`, 1, 0, choices.length - 1)[0]];

  async write() {
    const name = `order-${++this.#names}`;
    await mustRun(kubectl(`-n shop create secret generic ${name} --from-literal=value=${name}`));
    this.acknowledged = [...this.acknowledged, name];
  }

  /** Returns the command that applies a new version of a service. */
  release(name, strategy = {}) {
    const VERSION = `${name}-v${++this.#names}`;
    const script = `mkdir -p /tmp/${name}; cd /tmp; echo $VERSION | tee index.html >${name}/index.html; trap 'exit 0' TERM; httpd -f -p 8080 & wait`;
    const container = { name, image: 'zonewright.dev/busybox:1', port: 8080, environment: { VERSION } };
    const service = {
      num_instances: 2,
      min_available: 1,
      public_endpoints: [{ name, port: 8080, scheme: 'http' }],
      health: { path: '/', interval_seconds: 1 },
      strategy: { soak_seconds: 2, ...strategy },
      containers: [{ ...container, args: ['sh', '-c', script] }],
    };
    const file = join(FOLDER, `${VERSION}.yml`);
    record(`cat >${file} <<'END'\n${JSON.stringify({ [name]: service })}\nEND\n`);
    writeFileSync(file, JSON.stringify({ [name]: service }));
    return `service apply ${file} --zone ${ZONE}`;
  }

  async begin() {
    await mustRun(`zone create ${this.zoneFile} --yes --on-failure keep`);
    for (const name of ['web', 'api', 'api']) await mustRun(`${this.release(name)} --yes`);
    await mustRun(kubectl('create namespace shop'));
  }
}

async function anyWorker(day) {
  const { machines } = await read(`node list ${ZONE} --json`);
  return day.draw(machines.filter(({ role }) => role === 'worker')).machine;
}

/** Replaces every worker node, in a window that soon closes for a minute. However it ends, a second update finishes the job. */
async function updateInWaves(day) {
  const { machines } = await read(`node list ${ZONE} --json`);
  const changes = { 'workers.0.rootVolume': { sizeGib: 30 }, 'workers.1.rootVolume': { sizeGib: 30 } };
  record(`# the zone file gets ${JSON.stringify(changes)}`);
  const update = `zone update ${day.zone.file(changes)}`;
  day.afterRound.push(async () => {
    await mustRun(`${update} --yes --on-failure keep`);
    day.outdated = machines.filter(({ role }) => role === 'worker').map(({ instanceId }) => instanceId);
    await checkZone(day);
  });
  const [closes, opens] = [90, 150].map((seconds) =>
    new Date(Date.now() + seconds * 1_000).toISOString().slice(11, 16),
  );
  return `${update} --window "Mon-Sun ${opens}-${closes}"`;
}

const ROUTINE = {
  'a roll': (day) => day.release('web', { soak_seconds: 20 }),
  'a canary': (day) => day.release('web', { canary: { instances: 1 } }),
  'a bad release': () => `service roll ${ZONE} web --image zonewright.dev/missing:1 --give-up 20s`,
  'a change of scale': () => `service scale ${ZONE} web 3`,
  'a join': () => `node join ${ZONE} --pool 0`,
  'an update in waves': updateInWaves,
  'a replacement': async (day) => `node replace ${ZONE} ${await anyWorker(day)}`,
  'a defragmentation': () => `etcd defrag ${ZONE}`,
  'a rotation': () => `pki rotate ${ZONE} ssh-hosts-ca`,
};

const CONTROLS = { running: '', paused: 'op pause', aborted: 'op abort --yes' };

const URGENT = {
  'a rollback': (day) => complete(day, `service rollback ${ZONE} api`),
  'a namespace restore': (day, { backup }) =>
    complete(day, `etcd restore ${ZONE} ${backup} --namespace shop`),
  'a restore': async (day, { backup, acknowledged }) => {
    await complete(day, `etcd restore ${ZONE} ${backup}`);
    day.acknowledged = acknowledged;
  },
};

/** One round for each kind of urgent work. Consecutive seeds go through all operations and faults. */
export function drawRounds({ draw }) {
  const some = (name, table, count) => [...sampleAt(Number(seed), name, Object.keys(table), count)];
  const take = (list) => list.splice(list.indexOf(draw(list)), 1)[0];
  const [routines, faults] = [some('routine', ROUTINE, 3), some('faults', FAULTS, 2)];
  const [urgents, controls] = [Object.keys(URGENT), Object.keys(CONTROLS)];
  return routines.map((routine) => {
    const urgent = take(urgents);
    const fault = take(urgent === 'a restore' ? some('disaster', DISASTERS, 1) : faults);
    return { routine, control: take(controls), fault, urgent, seconds: draw([1, 4, 10]) };
  });
}

export async function play(day, { routine, control, fault, urgent, seconds }) {
  record(`# ${routine} is ${control}, ${fault}, and ${urgent} is needed`);
  await day.write();
  const { result } = JSON.parse(await mustRun(`etcd backup ${ZONE} --json`));
  assert.equal(result.notRemoved, undefined);
  const backedUp = { backup: result.backup, acknowledged: day.acknowledged };
  await day.write();
  if (urgent === 'a restore') await mustRun(`${day.release('api')} --yes`);
  if (urgent === 'a namespace restore')
    await mustRun(kubectl(`-n shop delete secret ${backedUp.acknowledged.at(-1)}`));
  const id = await start(await ROUTINE[routine](day));
  await sleep(seconds * 1_000);
  if (CONTROLS[control]) await runAs('alice', `${CONTROLS[control]} ${id}`);
  const endFault = await { ...FAULTS, ...DISASTERS }[fault](day);
  await URGENT[urgent](day, backedUp);
  await endFault?.();
  await settle(day);
  await checkZone(day);
  for (const finish of day.afterRound.splice(0).toReversed()) await finish();
}
