/** Rounds in which demand rises and falls, and the pool `batch` follows it from zero and back. */
import assert from 'node:assert/strict';
import { eventually, until } from '../../waiting.ts';
import { applyOn, deploymentFor, nodesOfApp } from '../../zone/demand.ts';
import { awsProxy } from '../cli.ts';
import { kubectlOnBorder, objects, record, running, ZONE } from './commands.ts';
import { killServe, serve } from './control-plane.ts';
import { SERVICES } from './model.ts';
import { control, describe, settle } from './operator.ts';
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
    const [nodes, pods] = [
      await objects('nodes', '-l', 'pool=batch'),
      await objects('pods', '-l', 'app=report'),
    ];
    assert.deepEqual(
      [nodes.length, pods.map(({ status }) => status.phase)],
      [replicas, Array(replicas).fill('Running')],
    );
  };
  await eventually(follows, 360, 3_000);
}

export const changingDemand = variants(
  { meanwhile: Object.keys(MEANWHILE) },
  ({ meanwhile }) => `demand rises while ${meanwhile}, and falls again`,
  async (day, { meanwhile }) => {
    day.faults.push(() => kubectlOnBorder('delete', 'deployment', 'report', '--ignore-not-found'));
    const peak = day.drawNumber(1, 2);
    await demand(peak);
    await MEANWHILE[meanwhile](day);
    await assertPoolFollows(peak);
    for (let replicas = peak - 1; replicas >= 0; replicas--) {
      await demand(replicas);
      await assertPoolFollows(replicas);
    }
    await settle(day);
  },
);
