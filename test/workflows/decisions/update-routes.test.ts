/** UpdateZone when it changes `network.routes`. */
import assert from 'node:assert/strict';
import { planOutsideAccessUpdate } from '../../../domain/plans/zone/outside-access.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { activeZone } from './zones.ts';

const workers = [{ instanceType: 't3.medium', count: 1 }];
const via = (transitGateway: string) => ({
  workers,
  network: { routes: [{ cidr: '10.30.0.0/16', transitGateway }] },
});
const stepsOf = (id: string) =>
  ['', ...['a', 'b', 'c'].map((letter) => `-route-${letter}-10-30-0-0-16`)].map(
    (end) => `network/outside-${id}${end}`,
  );
const OLD = 'tgw-11111111';
const NEW = 'tgw-22222222';
const world = activeZone(via(OLD));
const input = { spec: zoneSpec(via(NEW)), imageId: world.manifest!.imageId };

decisionTable({ type: 'UpdateZone', world, input }, [
  {
    when: 'a route gets another target: the old route stays until the new attachment is ready',
    then: 'done',
    left: stepsOf(NEW),
    gone: stepsOf(OLD),
    check: ({ cloud }) => {
      const calls = cloud.calls.flatMap(
        (call) => /^(route|transit-attachment|instance)\.\w+/.exec(call)?.[0] ?? [],
      );
      assert.deepEqual(
        [...new Set(calls)],
        [
          'transit-attachment.create',
          'transit-attachment.ready',
          'route.delete',
          'route.create',
          'transit-attachment.delete',
        ],
      );
      assert.equal(planOutsideAccessUpdate(cloud.world.manifest!, input.spec), undefined);
    },
  },
  {
    when: 'the attachment is rejected: the old routes stay',
    answers: { 'transit-attachment.ready': fails('Broken') },
    asks: { 'failure-1': 'roll-back' },
    then: 'Broken',
  },
  {
    when: 'a user aborts between the old routes and the new: the new ones are still created',
    aborted: `route.delete ${stepsOf(OLD)[1]}`,
    then: 'Aborted',
    left: stepsOf(NEW),
    gone: stepsOf(OLD),
  },
]);
