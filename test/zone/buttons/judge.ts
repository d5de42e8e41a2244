/** Reads the account, the bucket and the cluster, and compares them with what the operations have said. */
import assert from 'node:assert/strict';
import { awsProxy, good, json } from '../../system/cli.ts';
import { inside, kubectl, machinesOf, nodes } from '../../system/machines.ts';
import { eventually } from '../../waiting.ts';
import { ZONE } from '../shared-zone.ts';
import { zone } from './subjects.ts';

/** These belong to the environment, and no rollback deletes them. */
const SHARED = ['delegation-set', 'kms-key', 's3-prefix'];
/** `image gc` deletes these. */
const IMAGES = ['image', 'snapshot'];

export async function readState() {
  const border = await zone.machine('border-0');
  const items = (await awsProxy().inventory()).filter(({ kind }) => !SHARED.includes(kind));
  const { backups } = await json('etcd', 'backups', ZONE);
  const pods = JSON.parse(await kubectl(border, 'get', 'pods', '--all-namespaces', '-o', 'json')).items;
  const versions = pods
    .filter(({ metadata }) => !metadata.deletionTimestamp)
    .flatMap(({ metadata, spec }) => {
      const version = /round\d+/.exec(JSON.stringify(spec.containers))?.[0];
      return version === undefined ? [] : `${metadata.namespace === 'shop' ? 'shop' : 'web'} ${version}`;
    });
  const all = await nodes(border);
  return {
    resources: items.map(({ kind, id, tags }) => ({ kind, id, operation: tags['zonewright:operation'] })),
    proven: backups.filter(({ state }) => state === 'proven').map(({ backup }) => backup),
    versions: [...new Set<string>(versions)].toSorted(),
    nodes: all.map(({ metadata }) => metadata.name).toSorted(),
    closedNodes: all
      .filter(({ spec }) => spec.unschedulable || spec.taints?.some(({ key }) => key.includes('joining')))
      .map(({ metadata }) => metadata.name),
  };
}

const resourcesOf = (state, { operation }) => state.resources.filter((one) => one.operation === operation);
const SERVICE_OF = { RollingServiceUpdate: 'web', 'a release': 'shop' };
const versionsOf = (state, service) => state.versions.filter((one) => one.startsWith(`${service} `));

/** What a client gets from each service. */
export async function answers() {
  const border = await zone.machine('border-0');
  const ask = async (service) =>
    `${service} ${/round\d+/.exec(await inside(border, 'curl', '-fsS', `http://127.0.0.1/${service}/`))?.[0]}`;
  return [await ask('shop'), await ask('web')];
}

/** An operation that has succeeded has its effect, and one that says that nothing is left has left nothing. */
export async function assertOutcomesAreTrue(runs): Promise<void> {
  await eventually(
    async () => {
      const state = await readState();
      for (const run of runs) {
        const { type, outcome, operation, version } = run;
        const service = SERVICE_OF[type];
        const about = `${operation}: ${outcome}`;
        if (outcome === 'done') {
          if (service) assert.deepEqual(versionsOf(state, service), [`${service} ${version}`], about);
          else if (type === 'EtcdBackupRestore') assert.ok(state.proven.includes(operation), about);
          else if (type !== 'NodeRemove') assert.notDeepEqual(resourcesOf(state, run), [], about);
        } else if (/nothing was created|everything was undone|objects were put back/.test(outcome)) {
          assert.deepEqual(resourcesOf(state, run), [], about);
          assert.ok(!state.versions.includes(`${service} ${version}`), about);
          if (type === 'NodeRemove') assert.deepEqual(state.closedNodes, [], about);
        }
      }
    },
    60,
    3_000,
  );
}

export async function assertNothingIsLeft(runs): Promise<void> {
  await eventually(
    async () => {
      const state = await readState();
      const workers = [...(await machinesOf(ZONE)).keys()].filter((name) => name.startsWith('worker-'));
      for (const run of runs.filter(({ outcome }) => outcome !== 'done')) {
        const left = resourcesOf(state, run).filter(({ kind }) => !IMAGES.includes(kind));
        // A join or a creation that was interrupted after its last step has left something that is in use.
        const isInUse =
          (run.type === 'NodeJoin' && workers.length > 2) ||
          (run.type === 'CreateZone' && (await json('zone', 'show', run.zone)).state === 'active');
        if (!isInUse) assert.deepEqual(left, [], `${run.operation}: ${run.outcome}`);
      }
      assert.deepEqual(state.closedNodes, []);
      assert.equal(state.nodes.length, workers.length, 'each node has a machine');
      assert.doesNotMatch((await good('node', 'list', ZONE)).stdout, /\b(gone|terminated)\b/);
      assert.deepEqual(state.versions, await answers(), 'each service runs one version, and it answers');
    },
    90,
    3_000,
  );
}

/** What finished operations had made is still there. */
export async function assertNothingIsLost(before, mayGo = () => false): Promise<void> {
  const state = await readState();
  const ids = new Set(state.resources.map(({ id }) => id));
  assert.deepEqual(
    before.resources.filter((one) => !ids.has(one.id) && !mayGo(one)),
    [],
  );
  // Retention keeps the last three, and a round adds one.
  assert.deepEqual(
    before.proven.slice(0, 2).filter((backup) => !state.proven.includes(backup)),
    [],
  );
}
