/** Service placement labels on the nodes of a real API server. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { nodeCordonHandler } from '../../activities/node/node-handlers.ts';
import { servicePlacementHandler } from '../../activities/service/definition-handlers.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { labelsForSchedulingGroups, servicePlacementLabelKey } from '../../domain/zone/spec/node-labels.ts';
import {
  placeService,
  placementAfterNodeRemoval,
  rankWorkers,
} from '../../domain/services/spec/placement.ts';
import { someWorkers } from '../domain/workers.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { handlerRunner, SETTINGS, uniqueOwner, retryActivity } from './run-handler.ts';
import { labelsForTaints } from '../../domain/machines/taints.ts';

const workers = someWorkers(5).map((worker, slot) => ({
  ...worker,
  instanceId: `i-0${slot}`,
  groups: slot < 4 ? ['front'] : [],
}));
const signal = new AbortController().signal;
const nodeOf = (instanceId: string) => nodeName({ instanceId, role: 'worker' });

suite('placement', () => {
  let plane: ControlPlane;
  const api = () => connectKubernetes(plane.access.kubernetes, signal);
  before(async () => {
    plane = await startControlPlane();
    for (const { instanceId, availabilityZone, groups, machine } of workers) {
      const labels = {
        ...labelsForSchedulingGroups(groups),
        'topology.kubernetes.io/zone': availabilityZone,
        'zonewright.dev/slot': machine.replace('worker-', ''),
      };
      const body = {
        metadata: { name: nodeOf(instanceId), labels },
        spec: { providerID: `aws:///a/${instanceId}` },
      };
      await retryActivity(() =>
        api()
          .core.createNode({ body })
          .catch((cause: unknown) => {
            throw Object.assign(new Error('The API server is not ready', { cause }), { type: 'NotYet' });
          }),
      );
    }
  });
  after(() => plane.stop());

  /** Returns the instance ids of the nodes that a service may run on. */
  const placed = async (service: string): Promise<string[]> => {
    const { items } = await api().core.listNode({ labelSelector: servicePlacementLabelKey(service) });
    return items.map(({ metadata }) => metadata?.name?.split('.')[0] ?? '').toSorted();
  };
  const placements = () =>
    handlerRunner('service-placement', servicePlacementHandler(plane.access.kubernetes));
  const idsOf = ({ nodes }: { nodes: Readonly<Record<string, string>> }) => Object.values(nodes).toSorted();

  test('labels the planned nodes, and the undo restores the previous placement even after a partial change', async () => {
    const [first, second] = [1, 3].map((count) => placeService('web', workers, { count })) as [never, never];
    const one = { owner: uniqueOwner(), plan: { service: 'web', placement: first } };
    await placements().create(one);
    assert.deepEqual(await placed('web'), idsOf(first));
    const two = { owner: uniqueOwner(), plan: { service: 'web', placement: second, before: first } };
    await placements().create(two);
    await placements().create(two);
    assert.deepEqual(await placed('web'), idsOf(second));
    const [some] = idsOf(second).filter((id) => !idsOf(first).includes(id));
    const labels = { [servicePlacementLabelKey('web')]: null };
    await api().core.patchNode({ name: nodeOf(some!), body: { metadata: { labels } } });
    await placements().delete(two);
    await placements().delete(two);
    assert.deepEqual(await placed('web'), idsOf(first));
    await placements().delete(one);
    assert.deepEqual(await placed('web'), []);
  });

  test('substitutes another node of the group for a cordoned one until it is uncordoned', async () => {
    const placement = placeService('api', workers, { group: 'front', count: 2 });
    const everywhere = placeService('all', workers, { count: 5 });
    await placements().create({ owner: uniqueOwner(), plan: { service: 'api', placement } });
    await placements().create({ owner: uniqueOwner(), plan: { service: 'all', placement: everywhere } });
    const [instanceId = ''] = idsOf(placement);
    const next = placementAfterNodeRemoval(
      'api',
      placement,
      workers.filter((worker) => worker.instanceId !== instanceId),
    );
    const cordon = handlerRunner('node-cordon', nodeCordonHandler(plane.access.kubernetes, SETTINGS));
    const input = { owner: uniqueOwner(), plan: { node: nodeOf(instanceId), instanceId } };
    await cordon.create(input);
    const { successors } = await cordon.create(input);
    assert.deepEqual(successors, { api: idsOf(next).find((id) => !idsOf(placement).includes(id)) });
    // The cordoned node keeps its label, since it is unschedulable anyway.
    assert.deepEqual(await placed('api'), [...idsOf(next), instanceId].toSorted());
    assert.deepEqual(await placed('all'), idsOf(everywhere));
    await cordon.delete(input);
    await cordon.delete(input);
    assert.deepEqual(await placed('api'), idsOf(placement));
  });

  test('a successor is the least tainted node, but a standby node for a spot drain', async () => {
    const pool = someWorkers(16, ['wave'])
      .slice(10)
      .map((one) => ({ ...one, availabilityZone: 'az-0' }));
    const ids = rankWorkers('shop', pool).map(({ instanceId }) => instanceId);
    const taint = (id, taints, labels = {}) =>
      api().core.patchNode({ name: nodeOf(id), body: { metadata: { labels }, spec: { taints } } });
    for (const id of ids) {
      const labels = { ...labelsForSchedulingGroups(['wave']), 'zonewright.dev/slot': id.slice(2) };
      await api().core.createNode({
        body: { metadata: { name: nodeOf(id), labels }, spec: { providerID: `aws:///a/${id}` } },
      });
      await taint(id, [{ key: 'zonewright.dev/outdated', effect: 'PreferNoSchedule' }]);
    }
    const placement = placeService('shop', pool, { group: 'wave', count: 1 });
    await placements().create({ owner: uniqueOwner(), plan: { service: 'shop', placement } });
    const cordon = handlerRunner('node-cordon', nodeCordonHandler(plane.access.kubernetes, SETTINGS));
    const chosen = async (operation = 'update') => {
      const input = {
        owner: { ...uniqueOwner(), operation },
        plan: { node: nodeOf(ids[0]), instanceId: ids[0] },
      };
      const { successors } = await cordon.create(input);
      await cordon.delete(input);
      return ids.indexOf(successors.shop);
    };
    assert.equal(await chosen(), 1);
    await taint(ids[1], [{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' }]);
    assert.equal(await chosen(), 2);
    const dedicated = [{ key: 'dedicated', effect: 'NoSchedule' }];
    await taint(ids[4], dedicated, labelsForTaints(dedicated));
    assert.equal(await chosen(), 4);
    await taint(ids[5], null);
    assert.equal(await chosen(), 5);
    assert.equal(await chosen('spot-zone03-i-10'), 2);
    // A spot notice cordons its node.
    await api().core.patchNode({ name: nodeOf(ids[5]), body: { spec: { unschedulable: true } } });
    assert.equal(await chosen(), 4);
  });
});
