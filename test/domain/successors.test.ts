import assert from 'node:assert/strict';
import { test } from 'node:test';
import { placeService } from '../../domain/services/spec/placement.ts';
import {
  isEligibleNode,
  successorsAfterChange,
  withMovedServices,
} from '../../domain/services/state/successors.ts';
import { someWorkers } from './workers.ts';

const workers = someWorkers(40, ['front']);
const placement = placeService('web', workers, { group: 'front', count: 1 });
const running = (...numbers) => ({
  web: { placement, generations: numbers.map((generation) => ({ generation })) },
});
const record = { services: running(1) };
const ids = workers.map(({ instanceId }) => instanceId);
const refused = (one) => ids.filter((id) => !isEligibleNode(one, 'web', workers, id));
const without = (...gone) => workers.filter(({ instanceId }) => !gone.includes(instanceId));
const [leaving] = Object.values(placement.nodes);
const [far, farther] = refused(record);
const noted = withMovedServices(record, workers, { web: far });

test('a successor beyond the standby nodes gets the secrets, and is assigned once the old node is gone', () => {
  assert.deepEqual(refused(noted), refused(record).slice(1));
  assert.deepEqual(noted.services, record.services);
  assert.deepEqual(withMovedServices(noted, workers, { web: far }), noted);
  const { services, successors } = withMovedServices(noted, without(leaving));
  assert.deepEqual([Object.values(services.web.placement.nodes), successors], [[far], undefined]);
});

test('a successor that is drained in turn passes the service on, whichever node goes first', () => {
  for (const first of [leaving, far]) {
    const half = withMovedServices(withMovedServices(noted, workers, { web: farther }), without(first));
    const { services } = withMovedServices(half, without(leaving, far));
    assert.deepEqual(Object.values(services.web.placement.nodes), [farther]);
  }
});

test('an unknown node, or one outside the scheduling group, is no successor', () => {
  const all = [...workers, someWorkers(41)[40]];
  for (const web of ['i-40', 'i-99'])
    assert.equal(withMovedServices(record, all, { web }).successors, undefined);
});

test('the successor of an aborted drain keeps the secrets until a roll has ended or the service is removed', () => {
  assert.deepEqual(successorsAfterChange(noted, running(1, 2)), { web: [far] });
  assert.equal(successorsAfterChange(noted, running(2)), undefined);
  assert.equal(successorsAfterChange(noted, {}), undefined);
});
