/** The hash that a user approves covers what a plan does, and nothing else. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashPlan } from '../../domain/plans/hash.ts';
import { planApply } from '../../domain/plans/service/apply.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

test('rewording a summary at any depth does not change the hash of a plan', () => {
  const planWith = (summary, plan) => ({ moves: [{ steps: [{ step: 'a', kind: 'vpc', summary, plan }] }] });
  assert.equal(hashPlan(planWith('one', 1)), hashPlan(planWith('other', 1)));
  assert.notEqual(hashPlan(planWith('one', 1)), hashPlan(planWith('one', 2)));
});

test('the hash of an apply covers a service that is not in the file only if the apply prunes it', () => {
  const ground = zoneStateOf(activeZone().manifest, {});
  const services = servicesSchema.parse({ web: { containers: [{ name: 'app', image: 'app:1', port: 80 }] } });
  const options = rollOptionsSchema.parse({});
  const hashOf = (running, prune) => planApply({ ground, services, running, options, prune }).hash;
  const other = { bank: { generations: [{ generation: 1, first: 1, count: 1, version: 'a' }] } };
  assert.equal(hashOf(other, false), hashOf({}, false));
  assert.notEqual(hashOf(other, true), hashOf({}, true));
});
