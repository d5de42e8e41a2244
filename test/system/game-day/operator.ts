/** The users on call. They answer questions, and do what the product tells them to. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../waiting.ts';
import { read, record, runAs, ZONE } from './commands.ts';

const LONGEST_WAIT_MS = 15 * 60_000;
/** The answers that let a recovery continue. */
const GO_ON = ['approve', 'restore', 'terminate', 'delete', 'skip'];

const explain = async (id) => (await read(`op explain ${id} --json`)).explanation;
const hasEnded = ({ state }) => ['done', 'failed', 'aborted'].includes(state);

/** Starts an operation and returns its id. A plan can be refused while a machine has only just failed. */
export function start(command) {
  const started = async () => {
    const { code, stdout, stderr } = await runAs('alice', `${command} --yes --detach`);
    assert.equal(code, 0, stderr);
    return stdout.trim().split('\n').at(-1);
  };
  return until(command, 120, started, 10_000);
}

async function answer(day, { operation, question, paused }) {
  if (paused) await runAs('alice', `op resume ${operation}`);
  if (!question) return;
  const { id, text, choices } = question;
  record(`# ${operation} asks: ${text}`);
  const others = id === 'failure-1' || id.startsWith('canary') ? choices : [question.default];
  const choice =
    GO_ON.find((one) => choices.includes(one)) ?? day.draw(others.filter((one) => one !== 'keep')) ?? 'keep';
  await runAs('bob', `op decide ${operation} ${choice} --question ${id}`);
}

/** Follows one operation to its end. The questions of all others stay unanswered meanwhile. */
export async function follow(day, id) {
  for (const deadline = Date.now() + LONGEST_WAIT_MS; ; await sleep(4_000)) {
    const explanation = await explain(id);
    if (hasEnded(explanation)) return explanation.state;
    assert.ok(Date.now() < deadline, `${id} does not end: ${JSON.stringify(explanation)}`);
    await answer(day, explanation);
  }
}

/** Runs an operation that must succeed. If the zone changes between its approval and its turn, it is planned again. */
export async function complete(day, command) {
  for (let attempts = 1; ; attempts++) {
    const id = await start(command);
    if ((await follow(day, id)) === 'done') return;
    const { stdout } = await runAs('alice', `op show ${id}`);
    assert.ok(attempts < 3 && /review\s+the\s+plan\s+again/.test(stdout), stdout);
  }
}

/** What a user must still do once no operation is open. Machines that are down are left to the zone watch. */
async function nextRepair(day) {
  const { machines } = await read(`node list ${ZONE} --json`);
  const count = (role) => machines.filter((one) => one.role === role).length;
  const down = machines.filter(({ state, kubernetes }) => state !== 'running' || kubernetes?.unready);
  const failed = down.length === 0 ? {} : (await read(`zone show ${ZONE} --json`)).watched.failed;
  const givenUp = down.find(({ instanceId }) => instanceId === undefined || instanceId in failed);
  if (givenUp) return { command: `node replace ${ZONE} ${givenUp.machine}` };
  if (down.length > 0) return { waitsFor: down };
  const reclaimed = machines.filter(({ instanceId }) => day.reclaimed.includes(instanceId));
  if (reclaimed.length > 0) return { waitsFor: reclaimed };
  const { healthy, layers, warnings } = await read(`zone health ${ZONE} --json`);
  if (!healthy) return { waitsFor: layers };
  if (warnings.some((one) => one.includes('--resume'))) return { command: `pki rotate ${ZONE} --resume` };
  const isShort = count('director') < 3 || count('border') < 2;
  return isShort || warnings.some((one) => one.includes('zone update'))
    ? { command: `zone update ${day.zoneFile}` }
    : {};
}

/** Returns when no operation is open and the zone is healthy. */
export async function settle(day) {
  let waitsFor;
  for (const deadline = Date.now() + LONGEST_WAIT_MS; Date.now() < deadline; await sleep(4_000)) {
    const { operations } = await read('op list --json');
    waitsFor = operations.filter(({ actor }) => !actor?.startsWith('schedule:'));
    for (const { id, headline } of waitsFor)
      if (/^(asks|paused)/.test(headline)) await answer(day, await explain(id));
    if (waitsFor.length > 0) continue;
    const repair = await nextRepair(day);
    ({ waitsFor } = repair);
    if (repair.command) await start(repair.command);
    else if (waitsFor === undefined) return;
  }
  assert.fail(`the zone does not settle: ${JSON.stringify(waitsFor)}`);
}
