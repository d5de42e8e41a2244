/**
 * Plays the steps of a whole cluster's restore on a model of one to five nodes, in drawn orders, with kills, power cuts and
 * aborts before and after every effect. `test/kubeadm/` runs a few such stories on real machines.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { revisionAfter, unfinishedNodes, withUndo } from '../../domain/kubeadm/restore-record.ts';
import { restoreOnNode, UndoBegun, undoOnNode } from '../../workers/cluster-restore/steps.ts';
import { seed } from '../sampling.ts';

const NEVER = new AbortController().signal;
class Killed extends Error {}

class Story {
  turns = 0;

  constructor(count, draws) {
    this.draws = [...draws];
    this.nodes = Array.from({ length: count }, (_, at) => ({
      name: `cp${at}`,
      data: 'previous',
      manifests: { api: true, etcd: true },
      runs: { api: true, etcd: 'previous' },
    }));
    this.record = {
      startedAt: new Date().toISOString(),
      revision: revisionAfter([], Date.now()),
      members: this.nodes.map(({ name }) => ({ name })),
      absent: [],
      states: {},
      hasServed: false,
    };
  }

  /** Other nodes run meanwhile, and a fault may strike. */
  async interleave(node) {
    assert.ok(this.turns++ < 20_000, `the nodes wait for ever: ${JSON.stringify(this.record)}`);
    const draw = this.draws.pop() ?? 99;
    if (draw === 0) this.record = withUndo(this.record, 'aborted', Date.now());
    for (let turns = draw % 5; turns >= 0; turns--) await nextTurn();
    if (draw === 1 || draw === 2)
      node.runs = { api: node.manifests.api, etcd: node.manifests.etcd && node.data };
    if (draw >= 1 && draw <= 5) throw new Killed();
  }

  effect =
    (node, change) =>
    async (...args) => {
      await this.interleave(node);
      const result = change(...args);
      const serving = new Set(this.nodes.flatMap(({ runs }) => runs.etcd ?? []));
      assert.ok(serving.size <= 1, `${[...serving].join(' and ')} serve side by side`);
      await this.interleave(node);
      return result;
    };

  stepsOf(node) {
    const effect = (change) => this.effect(node, change);
    const start = effect(() =>
      Object.assign(node, { manifests: { api: true, etcd: true }, runs: { api: true, etcd: node.data } }),
    );
    const replaceData = (data) => {
      assert.ok(
        node.data === data || !(node.runs.etcd || node.manifests.etcd),
        'etcd can run while its data is replaced',
      );
      node.data = data;
    };
    return {
      node: node.name,
      controlPlane: {
        stopApiServer: effect(() =>
          Object.assign(node, { manifests: { etcd: node.manifests.etcd }, runs: { etcd: node.runs.etcd } }),
        ),
        stopEtcd: effect(() => {
          const isQuiet = !node.runs.etcd || this.record.undo || this.nodes.every(({ runs }) => !runs.api);
          assert.ok(isQuiet, 'an etcd stops while an API server can write');
          Object.assign(node, { manifests: {}, runs: {} });
        }),
        startRestored: start,
        startPrevious: start,
      },
      data: {
        isRestoredInPlace: () => node.data === 'restored',
        useRestored: () => replaceData('restored'),
        copyPrevious: effect(() => ((this.draws.at(-1) ?? 1) % 7 === 0 ? undefined : '42')),
        usePrevious: (usesCopy) => replaceData(usesCopy ? 'copy' : 'previous'),
      },
      update: effect((change) => (this.record = change(this.record))),
      report: () => undefined,
      pause: nextTurn,
    };
  }

  /** The user runs the command again after each kill. */
  async runOn(node) {
    const steps = this.stepsOf(node);
    const undo = (error) => (error instanceof UndoBegun ? undoOnNode(steps, NEVER) : Promise.reject(error));
    for (;;) {
      try {
        await restoreOnNode(steps, NEVER).catch(undo);
        // The last check watches the record.
        while (
          !this.record.undo &&
          (this.draws.length > 0 || unfinishedNodes(this.record, Date.now()).length > 0)
        )
          await this.interleave(node);
        return this.record.undo && (await undoOnNode(steps, NEVER));
      } catch (error) {
        if (!(error instanceof Killed)) throw error;
      }
    }
  }
}

test(
  'old and restored members never serve side by side, and all end with the same data',
  { timeout: 120_000 },
  async () => {
    const outcomes = new Set();
    const draws = fc.array(fc.noBias(fc.nat(99)), { maxLength: 300, size: 'max' });
    await fc.assert(
      fc.property(fc.constantFrom(1, 2, 3, 5), draws, async (count, drawn) => {
        const story = new Story(count, drawn);
        await Promise.all(story.nodes.map((node) => story.runOn(node)));
        const [data, ...others] = new Set(story.nodes.map(({ runs }) => runs.api && runs.etcd));
        assert.deepEqual(others, []);
        assert.match(data, story.record.undo ? /^(previous|copy)$/ : /^restored$/);
        assert.deepEqual(unfinishedNodes(story.record, Date.now()), []);
        outcomes.add(data);
      }),
      { seed: Number(seed), numRuns: 1_000, endOnFailure: true },
    );
    assert.deepEqual(outcomes, new Set(['copy', 'previous', 'restored']));
  },
);

/** Runs steps on the only node of a cluster, without faults, and lists its calls of the control plane and the data. */
async function callsOf(run, record) {
  const story = new Story(1, []);
  Object.assign(story.record, record);
  const calls = [];
  const noting = (methods) =>
    Object.fromEntries(Object.keys(methods).map((name) => [name, () => void calls.push(name)]));
  const steps = story.stepsOf(story.nodes[0]);
  const data = { ...noting(steps.data), isRestoredInPlace: () => false };
  await run({ ...steps, controlPlane: noting(steps.controlPlane), data }, NEVER);
  return calls;
}

test('a restore that has waited for another node for more than an hour stops nothing', async () => {
  const late = {
    startedAt: new Date(Date.now() - 3_700_000).toISOString(),
    members: [{ name: 'cp0' }, { name: 'cp1' }],
  };
  const refused = (steps) => assert.rejects(restoreOnNode(steps, AbortSignal.timeout(1_000)), UndoBegun);
  assert.deepEqual(await callsOf(refused, late), []);
});

for (const [state, hasServed, calls] of [
  ['prepared', false, ['usePrevious']],
  ['stopped', false, ['usePrevious', 'startPrevious']],
  ['restored', true, ['stopApiServer', 'stopEtcd', 'copyPrevious', 'usePrevious', 'startPrevious']],
  ['withdrawn', true, ['usePrevious', 'startPrevious']],
  ['undone', true, []],
])
  test(`the undo of a node that is ${state} calls ${calls.join(', ') || 'nothing'}`, async () => {
    const record = {
      states: { cp0: state },
      hasServed,
      undo: withUndo(new Story(1, []).record, 'aborted', Date.now()).undo,
    };
    assert.deepEqual(await callsOf(undoOnNode, record), calls);
  });
