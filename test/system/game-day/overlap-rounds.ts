/** A round starts routine work, lets something break, and then needs urgent work done before any question is answered. */
import assert from 'node:assert/strict';
import { kubectl, mustRun, record, running, ZONE } from './commands.ts';
import { DISASTERS, FAULTS, HARMLESS_FAULTS } from './faults.ts';
import { complete, control, describe, follow, settle, start } from './operator.ts';
import { DEFECTS } from './releases.ts';
import { ROLL_EVENTS } from './service-rounds.ts';
import { variants } from './variants.ts';
import { BORDER_EVENTS } from './zone-rounds.ts';

const drawName = async (day, role) => day.draw(await running(role))[0];

/** Replaces every worker node, in a window that soon closes for a minute. However it ends, a second update finishes the job. */
async function updateInWaves(day) {
  const workers = await running('worker');
  const rootVolume = { sizeGib: 30 + day.model.outdated.length };
  const changes = { 'workers.0.rootVolume': rootVolume, 'workers.1.rootVolume': rootVolume };
  record(`# the zone file gets ${JSON.stringify(changes)}`);
  const update = `zone update ${day.zone.file(changes)}`;
  day.model.workers = { min: 3, max: workers.length + 3 };
  day.afterRound.push(async () => {
    await mustRun(`${update} --yes --on-failure keep`);
    day.model.outdated.push(...workers.map(([, { id }]) => id));
    day.model.workers = { min: 3, max: 3 };
    await day.check();
  });
  const [closes, opens] = [90, 150].map((seconds) =>
    new Date(Date.now() + seconds * 1_000).toISOString().slice(11, 16),
  );
  return { command: `${update} --window "Mon-Sun ${opens}-${closes}"`, events: 400 };
}

/** Each returns its command, about the length of its history, and what it changes in the model if it succeeds. */
const ROUTINE = {
  'a roll': (day) => ({ ...day.prepareRelease('web', { soak_seconds: 20 }), events: ROLL_EVENTS }),
  'a canary': (day) => ({ ...day.prepareRelease('web', { canary: { instances: 1 } }), events: ROLL_EVENTS }),
  'a bad release': (day) => ({
    command: `${day.prepareRelease('web', {}, DEFECTS['has no image']).command} --give-up 20s`,
    events: ROLL_EVENTS / 2,
    mustFail: true,
  }),
  'a change of scale': ({ model }) => {
    const count = model.committed('web').count === 2 ? 3 : 2;
    const commit = () => model.commit('web', { count });
    return { command: `service scale ${ZONE} web ${count}`, events: ROLL_EVENTS / 2, commit };
  },
  'a join': ({ model }) => {
    model.workers.max++;
    return { command: `node join ${ZONE} --pool 0`, events: 130 };
  },
  'an update in waves': updateInWaves,
  'the replacement of a worker node': async (day) => {
    day.model.workers.max++;
    return { command: `node replace ${ZONE} ${await drawName(day, 'worker')}`, events: 200 };
  },
  'the replacement of a border': async (day) => ({
    command: `node replace ${ZONE} ${await drawName(day, 'border')}`,
    events: BORDER_EVENTS,
  }),
  // Without the option, a small etcd needs no defragmentation, and no operation starts.
  'a defragmentation': () => ({ command: `etcd defrag ${ZONE} --force`, events: 100 }),
  'a rotation': () => ({ command: `pki rotate ${ZONE} ssh-hosts-ca`, events: 100 }),
};

const CONTROLS = { runs: undefined, 'is paused': 'pause', 'is aborted': 'abort' };

async function backUp(day) {
  await day.writeSecret();
  const { result } = JSON.parse(await mustRun(`etcd backup ${ZONE} --json`));
  assert.equal(result.notRemoved, undefined);
  return result.backup;
}

/** Each prepares the need for its work, and returns the function that does it. */
const URGENT = {
  'a rollback': async (day) => {
    if (day.model.previous('api') === undefined) await day.release('api');
    return () => day.rollBack('api');
  },
  'a namespace restore': async (day) => {
    const backup = await backUp(day);
    await mustRun(kubectl(`-n shop delete secret ${day.model.secrets.at(-1)}`));
    await day.writeSecret();
    return async () => void (await complete(day, `etcd restore ${ZONE} ${backup} --namespace shop`));
  },
  'a restore': async (day) => {
    const backup = await backUp(day);
    const revert = day.model.snapshot();
    await day.writeSecret();
    await day.release('api');
    return async () => {
      await day.mayLose(120, 'a restore replaces the pods that are newer than its backup');
      const id = await complete(day, `etcd restore ${ZONE} ${backup}`);
      revert();
      // The restore may interrupt a replacement that has both machines in service.
      day.model.workers.max++;
      return { restoredAt: (await describe(id)).closeTime };
    };
  },
};

/** Routine work may end badly only for a reason that the round has given it. */
function assertHasReason({ state, headline, decisions, noReturn }, { fault, mustFail, isAborted }) {
  if (state === 'done') {
    assert.ok(!mustFail, 'a bad release was committed');
    assert.ok(!isAborted || noReturn !== undefined, 'the abort was accepted, but had no effect');
    return;
  }
  const isDeclined = decisions.some(
    ({ question, choice }) => question.startsWith('canary') && choice !== 'continue',
  );
  const madeWay = /urgent|review\s+the\s+plan\s+again/.test(headline + JSON.stringify(decisions));
  assert.ok(mustFail || isAborted || isDeclined || madeWay || !(fault in HARMLESS_FAULTS), headline);
}

async function play(day, { routine, treatment, fault, urgent }) {
  const doUrgentWork = await URGENT[urgent](day);
  const { command, events, commit, mustFail } = await ROUTINE[routine](day);
  const id = await start(command);
  const verb = CONTROLS[treatment];
  const isAborted = verb && (await control(id, verb, day.drawNumber(1, events))) && verb === 'abort';
  await { ...FAULTS, ...DISASTERS }[fault](day);
  const { restoredAt = 0 } = (await doUrgentWork()) ?? {};
  await day.endFaults();
  await settle(day);
  const outcome = await follow(day, id);
  assertHasReason(outcome, { fault, mustFail, isAborted });
  if (outcome.state === 'done' && (await describe(id)).closeTime > restoredAt) commit?.();
}

const overlaps = (faults, urgent) =>
  variants(
    { routine: Object.keys(ROUTINE), treatment: Object.keys(CONTROLS), fault: Object.keys(faults), urgent },
    (one) => `${one.routine} ${one.treatment}, ${one.fault}, and ${one.urgent} is needed`,
    play,
  );

export const mishap = overlaps(FAULTS, ['a rollback', 'a namespace restore']);
export const disaster = overlaps(DISASTERS, ['a restore']);
