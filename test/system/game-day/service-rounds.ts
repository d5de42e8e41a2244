/** Rounds about releases and the way back. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, until } from '../../waiting.ts';
import { assertAnswers, assertServiceRuns, isServing, versionOf } from './checker.ts';
import { isOn, kubectlOnBorder, mustRun, objects, podsOf, read, running, ZONE } from './commands.ts';
import { killServe, serve } from './control-plane.ts';
import { disconnect } from './faults.ts';
import { SERVICES } from './model.ts';
import {
  complete,
  continueCanary,
  control,
  explain,
  follow,
  hasEnded,
  noQuestion,
  settle,
  start,
} from './operator.ts';
import { DEFECTS, GATE, setMetric } from './releases.ts';
import { variants } from './variants.ts';

const STRATEGIES = {
  'a roll': {},
  'a canary': { canary: { instances: 1, pause_seconds: 15 } },
  'a weighted canary': { canary: { traffic_percent: [50], pause_seconds: 15 } },
};
/** About the length of a roll's history. */
export const ROLL_EVENTS = 180;

/** Rolls to a bad version, which must fail for its defect. `ending` is given in advance, or as the answer. */
async function failRelease(day, { service, strategy, defect }, ending) {
  const { reason, loses } = DEFECTS[defect];
  const { command } = day.prepareRelease(
    service,
    { ...STRATEGIES[strategy], soak_seconds: 20 },
    DEFECTS[defect],
  );
  await day.mayLose(loses, `a release that ${defect} has traffic`);
  const inAdvance = day.draw([true, false]) ? ` --on-failure ${ending}` : '';
  const id = await start(`${command} --give-up 45s${inAdvance}`);
  const choose = async ({ id: question }) => {
    if (question.startsWith('canary')) return undefined;
    // The traffic has returned before the user is asked.
    await eventually(() => assertAnswers(day.model, service), 5);
    return ending;
  };
  const { state, headline } = await follow(day, id, { choose, seconds: 240 });
  assert.equal(state, 'failed', `a release that ${defect} is ${state}`);
  assert.match(headline, reason);
}

const BAD_RELEASES = { service: SERVICES, strategy: Object.keys(STRATEGIES), defect: Object.keys(DEFECTS) };

export const badRelease = variants(
  BAD_RELEASES,
  ({ service, strategy, defect }) => `${strategy} of ${service} that ${defect} is rolled back`,
  (day, release) => failRelease(day, release, 'roll-back'),
);

const warningsAbout = async (service) =>
  (await read(`zone health ${ZONE} --json`)).warnings.filter((one) =>
    new RegExp(`\\b${service}\\b`).test(one),
  );

export const keptRelease = variants(
  { ...BAD_RELEASES, next: ['scaled', 'restarted', 'rolled back'] },
  ({ service, strategy, defect, next }) =>
    `${strategy} of ${service} that ${defect} is kept, and the service is ${next}`,
  async (day, { next, ...release }) => {
    const { service } = release;
    await failRelease(day, release, 'keep');
    await assertAnswers(day.model, service);
    const [warnings, shown] = await Promise.all([
      warningsAbout(service),
      mustRun(`service show ${ZONE} ${service}`),
    ]);
    if (!warnings.some((one) => one.includes('zonewright service ')))
      day.report(`"zone health" names no command that ends the kept roll of ${service}`);
    if (!shown.includes('zonewright service '))
      day.report(`"service show" names no command that ends the kept roll`);
    const count = day.model.committed(service).count === 2 ? 3 : 2;
    const command = {
      scaled: `scale ${ZONE} ${service} ${count}`,
      restarted: `restart ${ZONE} ${service}`,
      // This returns to the committed version, not to the one before it.
      'rolled back': `rollback ${ZONE} ${service}`,
    }[next];
    await complete(day, `service ${command} --give-up 60s`, { choose: continueCanary });
    if (next === 'scaled') day.model.commit(service, { count });
    assert.deepEqual(await warningsAbout(service), []);
  },
);

export const redGate = variants(
  { canary: ['with', 'without'] },
  ({ canary }) => `a red metric gate stops a release ${canary} a canary, but not a rollback`,
  async (day, { canary }) => {
    const strategy = { gate: GATE, ...(canary === 'with' && { canary: { instances: 1 } }) };
    // The revision that the rollback returns to has the gate too.
    await day.release('web', strategy);
    await day.release('web', strategy);
    await setMetric(1);
    day.faults.push(() => setMetric(0));
    const id = await start(day.prepareRelease('web', strategy).command);
    const choose = ({ choices }) => (choices.includes('continue') ? 'continue' : 'roll-back');
    assert.match((await follow(day, id, { choose })).headline, /errors is 1/);
    await eventually(() => assertServiceRuns(day.model, 'web'), 30, 1_000);
    await day.rollBack('web', { choose: noQuestion, seconds: 120 });
  },
);

export const interruptedRoll = variants(
  { service: SERVICES, strategy: Object.keys(STRATEGIES), verb: ['abort', 'pause'] },
  ({ service, strategy, verb }) => `${strategy} of ${service} gets "op ${verb}"`,
  async (day, { service, strategy, verb }) => {
    const { command, commit } = day.prepareRelease(service, STRATEGIES[strategy]);
    const id = await start(command);
    const isAccepted = await control(id, verb, day.drawNumber(1, ROLL_EVENTS));
    if (verb === 'pause') await sleep(10_000);
    const choose = (question) => (question.id.startsWith('canary') ? undefined : noQuestion(question));
    const { state, noReturn } = await follow(day, id, { choose, seconds: 180 });
    // An abort during the commit is accepted, but comes too late.
    const isAborted = verb === 'abort' && isAccepted && noReturn === undefined;
    assert.equal(state, isAborted ? 'aborted' : 'done');
    if (!isAborted) commit();
  },
);

export const secondWriter = variants(
  { ending: ['continue', 'roll-back'] },
  ({ ending }) => `a person scales and annotates api during its canary, which gets the answer ${ending}`,
  async (day, { ending }) => {
    const { count } = day.model.committed('api');
    const { command, commit } = day.prepareRelease('api', { canary: { traffic_percent: [50] } });
    const scale = (replicas) => kubectlOnBorder('scale', 'deployment/api', `--replicas=${replicas}`);
    const choose = async (question) => {
      if (!question.id.startsWith('canary')) noQuestion(question);
      await scale(count + 2);
      await kubectlOnBorder('annotate', '--overwrite', 'deployment/api', `note=${ending}`);
      return ending;
    };
    const { state } = await follow(day, await start(command), { choose, seconds: 240 });
    const [{ metadata, spec }] = await objects('deployments', '--field-selector=metadata.name=api');
    assert.deepEqual(
      [state === 'done', spec.replicas, metadata.annotations.note],
      [ending === 'continue', count + 2, ending],
    );
    if (state === 'done') commit();
    await scale(count);
  },
);

/** A worker node with an instance of the service's committed version. */
async function drawNodeOf(day, service) {
  const pods = (await podsOf(service)).filter(
    (pod) => versionOf(pod) === day.model.committed(service).version,
  );
  return day.draw((await running('worker')).filter(([, node]) => pods.some((pod) => isOn(pod, node))));
}

export const nodeDiesInRoll = variants(
  // The routers drop the instances of a silent node after 90 seconds.
  { service: SERVICES, seconds: [10, 100] },
  ({ service, seconds }) => `a node dies during a roll of ${service}, which is aborted ${seconds} s later`,
  async (day, { service, seconds }) => {
    const id = await start(day.prepareRelease(service, { soak_seconds: 600 }).command);
    const isSoaking = async () => (await explain(id)).steps.some(({ step }) => step.startsWith('watch'));
    await until('the soak to begin', 120, isSoaking, 1_000);
    await disconnect(day, await drawNodeOf(day, service));
    await sleep(seconds * 1_000);
    assert.ok(
      !hasEnded(await explain(id)) && (await control(id, 'abort')),
      'the roll ended before the abort',
    );
    // The rollback may wait until the routers have dropped the node.
    const { state } = await follow(day, id, { choose: noQuestion, seconds: 190 - seconds });
    assert.equal(state, 'aborted');
    await eventually(() => assertAnswers(day.model, service), 30, 1_000);
    await day.endFaults();
    await settle(day);
  },
);

export const deadNode = variants(
  {},
  () => 'the instances of a dead node start elsewhere while serve is down',
  async (day) => {
    const worker = await drawNodeOf(day, 'api');
    await killServe();
    day.faults.push(serve);
    await disconnect(day, worker);
    const haveMoved = async () => {
      const { length } = (await podsOf('api')).filter((pod) => isServing(pod) && !isOn(pod, worker[1]));
      assert.equal(
        length,
        day.model.committed('api').count,
        `only ${length} instances of api serve on other nodes`,
      );
    };
    // Kubernetes taints the node after 50 seconds, and the pods tolerate that for 5 and have 30 to stop.
    await eventually(haveMoved, 150, 3_000);
    await eventually(() => assertAnswers(day.model, 'api'), 30, 1_000);
    await day.endFaults();
    await settle(day);
  },
);
