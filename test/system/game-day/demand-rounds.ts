/** Rounds in which demand rises and falls, and the pool `batch` follows it from zero and back. */
import assert from 'node:assert/strict';
import { eventually, until } from '../../waiting.ts';
import { applyOn, deploymentFor, nodesOfApp } from '../../zone/demand.ts';
import { awsProxy } from '../cli.ts';
import { kubectlOnBorder, objects, record, running, ZONE } from './commands.ts';
import { killServe, serve } from './control-plane.ts';
import { SERVICES } from './model.ts';
import { control, decide, describe, explain, follow, settle, start } from './operator.ts';
import { variants } from './variants.ts';

const JOIN = `scale-up-${ZONE}-pool-2`;
/** About the length of the history of a join. */
const JOIN_EVENTS = 120;

const joinStarts = () =>
  until('the pool to grow', 300, async () => (await describe(JOIN)).status.name === 'RUNNING', 500);

/** Each begins when the pods have just been created. */
const MEANWHILE = {
  'a service rolls': (day) => day.release(day.draw(SERVICES)),
  'serve is killed': () => joinStarts().then(killServe).then(serve),
  'the join is aborted': (day) =>
    joinStarts().then(() => control(JOIN, 'abort', day.drawNumber(1, JOIN_EVENTS))),
  'two availability zones have no capacity': async (day) => {
    const left = day.draw(['a', 'b', 'c']);
    record(`# only us-east-1${left} has capacity`);
    day.faults.push(() => awsProxy().exhaust([]));
    await awsProxy().exhaust(
      ['a', 'b', 'c'].filter((one) => one !== left).map((one) => ({ availabilityZone: `us-east-1${one}` })),
    );
  },
};

/** Each pod needs a node of its own. */
async function demand(replicas) {
  record(`# the Deployment report gets ${replicas} pods`);
  const [[, border]] = await running('border');
  await applyOn(
    border,
    deploymentFor('batch', 'report', { replicas, affinity: { podAntiAffinity: nodesOfApp('report') } }),
  );
}

async function assertPoolFollows(replicas) {
  const follows = async () => {
    const nodes = await objects('nodes', '-l', 'pool=batch');
    const pods = await objects('pods', '-l', 'app=report');
    assert.deepEqual(
      [nodes.length, pods.map(({ status }) => status.phase)],
      [replicas, Array(replicas).fill('Running')],
    );
  };
  await eventually(follows, 360, 3_000);
}

/** Raises the demand, runs `meanwhile`, and lowers the demand node by node. */
async function riseAndFall(day, meanwhile) {
  day.faults.push(() => kubectlOnBorder('delete', 'deployment', 'report', '--ignore-not-found'));
  const peak = day.drawNumber(1, 2);
  await demand(peak);
  await meanwhile(peak);
  await assertPoolFollows(peak);
  for (let replicas = peak - 1; replicas >= 0; replicas--) {
    await demand(replicas);
    await assertPoolFollows(replicas);
  }
  await settle(day);
}

export const changingDemand = variants(
  { meanwhile: Object.keys(MEANWHILE) },
  ({ meanwhile }) => `demand rises while ${meanwhile}, and falls again`,
  (day, { meanwhile }) => riseAndFall(day, () => MEANWHILE[meanwhile](day)),
);

const JOINING = { 'a worker node': '--pool 0', 'a director': '--role director' };

/** Each ends the join that asks, while the scale-up shares its lease or after it. */
const ENDINGS = {
  'is aborted during the scale-up': async (id) => {
    await joinStarts();
    await control(id, 'abort');
  },
  'is rolled back after the scale-up': async (id, peak) => {
    await assertPoolFollows(peak);
    await decide(id, (await explain(id)).question, 'roll-back');
  },
};

export const demandBesideQuestion = variants(
  { machine: Object.keys(JOINING), ending: Object.keys(ENDINGS) },
  ({ machine, ending }) => `demand rises while the join of ${machine} asks, which ${ending}`,
  async (day, { machine, ending }) => {
    record('# t3.medium has no capacity');
    day.faults.push(() => awsProxy().exhaust([]));
    await awsProxy().exhaust([{ instanceType: 't3.medium' }]);
    const id = await start(`node join ${ZONE} ${JOINING[machine]}`);
    await until('the question', 120, async () => (await explain(id)).question, 2_000);
    await riseAndFall(day, async (peak) => {
      await ENDINGS[ending](id, peak);
      assert.match((await follow(day, id)).headline, /everything was undone/);
    });
  },
);
