/** The users on call. They start operations, answer questions, and do what the product tells them to. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { OperationHandle } from '../../../clients/library/operation-handle.ts';
import { describeWorkflow } from '../../../planning/runs/describe.ts';
import { deadlineMs, until } from '../../waiting.ts';
import { read, record, runAs, ZONE } from './commands.ts';
import { session } from './control-plane.ts';

const LONGEST_WAIT_SECONDS = 15 * 60;
/** The answers that let a recovery continue. */
const GO_ON = ['approve', 'restore', 'terminate', 'delete', 'skip'];

const handleOf = async (id) => new OperationHandle(await session(), id);
export const describe = async (id) => describeWorkflow((await session()).client, id);
export const hasEnded = ({ state }) => ['done', 'failed', 'aborted'].includes(state);

/** Repeats the query while `serve` restarts, or the operation has no status yet. */
export const explain = (id) =>
  until(`the status of ${id}`, 90, async () => {
    const { explanation, steps } = await (await handleOf(id)).explain();
    // Only an open workflow has steps. Until it has closed, the headline of an ended operation lacks the error.
    return hasEnded(explanation) && steps ? undefined : { ...explanation, steps: steps ?? [] };
  });

/** Starts an operation and returns its id with the run's suffix. A plan can be refused while a machine has only just failed. */
export async function start(command) {
  const started = async () => {
    const { code, stdout, stderr } = await runAs('alice', `${command} --yes --detach --json`);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  };
  const { operation } = await until(command, 120, started, 10_000);
  assert.ok(operation, `"${command}" found nothing to do`);
  return (await (await handleOf(operation)).run()).operation;
}

/** Waits until an operation's history has `event` events, or it asks, ends or has waited for 20 seconds. */
async function reach(id, event) {
  for (let [seen, since] = [0, Date.now()]; Date.now() - since < 20_000; await sleep(100)) {
    const { historyLength, status, memo } = await describe(id);
    if (historyLength >= event || status.name !== 'RUNNING' || memo?.explain?.question) return;
    if (historyLength > seen) [seen, since] = [historyLength, Date.now()];
  }
}

/** Sends `pause` or `abort` at an event of the operation's history. Returns false if it was rightly refused as too late. */
export async function control(id, verb, event = 0) {
  await reach(id, event);
  const { steps, headline } = await explain(id);
  record(
    `zonewright --context alice op ${verb} ${id}  # event ${event}: ${steps.map(({ step }) => step).join(', ') || headline}`,
  );
  try {
    record(`# ${await (await handleOf(id))[verb]({ reason: 'game day' })}`);
    return true;
  } catch (error) {
    record(`# ${error.message}`);
    const now = await explain(id);
    if (hasEnded(now) || now.noReturn !== undefined || now.state === 'undoing') return false;
    throw error;
  }
}

/** An answer may be refused only because its question has closed meanwhile. */
export async function decide(operation, { id, text }, choice) {
  record(`# ${operation} asks: ${text}`);
  const { code, stderr } = await runAs('bob', `op decide ${operation} ${choice} --question ${id}`);
  if (code !== 0) assert.notEqual((await explain(operation)).question?.id, id, stderr);
}

export async function resume(id) {
  const { code, stderr } = await runAs('alice', `op resume ${id}`);
  if (code !== 0) assert.equal((await explain(id)).paused, undefined, stderr);
}

export const noQuestion = ({ text }) => assert.fail(`the operation asks: ${text}`);

export const continueCanary = (question) =>
  question.id.startsWith('canary') ? 'continue' : noQuestion(question);

/** Any answer to a first failure or a canary is drawn, except `keep`, which has rounds of its own. */
function drawAnswer(day, { id, choices, default: fallback }) {
  const others = id === 'failure-1' || id.startsWith('canary') ? choices : [fallback];
  return (
    GO_ON.find((one) => choices.includes(one)) ?? day.draw(others.filter((one) => one !== 'keep')) ?? 'keep'
  );
}

async function answer(day, id, { question, paused }, choose = (one) => drawAnswer(day, one)) {
  if (paused) await resume(id);
  const choice = question && (await choose(question));
  if (choice) await decide(id, question, choice);
}

/**
 * Follows one operation to its end, and returns its last status. The questions of all others stay unanswered meanwhile.
 * `choose` returns the answer to a question, or nothing to leave it open.
 */
export async function follow(day, id, { choose, seconds = LONGEST_WAIT_SECONDS } = {}) {
  for (const deadline = Date.now() + deadlineMs(seconds); ; await sleep(1_500)) {
    const status = await explain(id);
    if (hasEnded(status)) {
      record(
        `# ${id} is ${status.state} after ${(await describe(id)).historyLength} events: ${status.headline}`,
      );
      return status;
    }
    const waits = JSON.stringify([status.waits, status.retries]);
    assert.ok(Date.now() < deadline, `${id} has not ended after ${seconds} s: ${status.headline} ${waits}`);
    await answer(day, id, status, choose);
  }
}

/** Runs an operation that must succeed. If the zone changes between its approval and its turn, it is planned again. */
export async function complete(day, command, options) {
  for (let attempts = 1; ; attempts++) {
    const id = await start(command);
    const { state, headline } = await follow(day, id, options);
    if (state === 'done') return id;
    assert.ok(attempts < 3 && /review\s+the\s+plan\s+again/.test(headline), `${command}: ${headline}`);
  }
}

/** What a user must still do once no operation is open. Machines that are down are left to the zone watch, if there is one. */
async function nextRepair({ model, zoneFile }) {
  const [{ machines }, { healthy, layers, warnings }] = await Promise.all([
    read(`node list ${ZONE} --json`),
    // Without a border there is no report.
    read(`zone health ${ZONE} --json`).catch(({ message }) => ({ layers: message })),
  ]);
  const count = (role) => machines.filter((one) => one.role === role).length;
  const down = machines.filter(({ state, kubernetes }) => state !== 'running' || kubernetes?.unready);
  const isWatched = down.length > 0 && (await read(`zone show ${ZONE} --json`)).watched;
  const givenUp = isWatched ? undefined : down.find(({ instanceId }) => !instanceId);
  if (givenUp) return { command: `node replace ${ZONE} ${givenUp.machine}` };
  if (down.length > 0) return { waitsFor: down };
  const lost = machines.filter(({ instanceId }) => model.lost.includes(instanceId));
  if (lost.length > 0) return { waitsFor: lost };
  if (!healthy) return { waitsFor: layers };
  if (warnings.some((one) => one.includes('--resume'))) return { command: `pki rotate ${ZONE} --resume` };
  const isShort = count('director') < model.directors || count('border') < model.borders;
  if (!isShort && !warnings.some((one) => one.includes('zone update'))) return {};
  // The update removes the worker nodes that the zone file lacks.
  model.workers.min = 3;
  return { command: `zone update ${zoneFile}` };
}

export const openOperations = async () =>
  (await read('op list --json')).operations.filter(({ actor }) => !actor?.startsWith('schedule:'));

/** Returns when no operation is open and the zone is healthy. */
export async function settle(day) {
  let waitsFor;
  const repairs = [];
  for (
    const deadline = Date.now() + deadlineMs(LONGEST_WAIT_SECONDS);
    Date.now() < deadline;
    await sleep(4_000)
  ) {
    waitsFor = await openOperations();
    for (const { id, headline } of waitsFor)
      if (/^(asks|paused)/.test(headline)) await answer(day, id, await explain(id));
    if (waitsFor.length > 0) continue;
    for (const id of repairs.splice(0)) {
      const { state, headline } = await follow(day, id);
      if (state !== 'done' && !/urgent|review\s+the\s+plan/.test(headline))
        day.report(`a repair failed: ${headline}`);
    }
    const repair = await nextRepair(day);
    ({ waitsFor } = repair);
    if (repair.command) repairs.push(await start(repair.command));
    else if (waitsFor === undefined) return;
  }
  assert.fail(`the zone does not settle: ${JSON.stringify(waitsFor)}`);
}
