import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import { planLabels } from '../../domain/plans/node/label.ts';
import { labelChangesSchema } from '../../domain/zone/spec/label-changes.ts';
import { withManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { labelsForSchedulingGroups } from '../../domain/zone/spec/node-labels.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const FRONTENDS = Object.keys(labelsForSchedulingGroups(['frontends']))[0] ?? '';
const { manifest } = activeZone();
assert.ok(manifest);
const machine = 'worker-0';
const zoneState = (
  recorded: Record<string, { placement: { group: string; nodes: Record<string, string> } }>,
) => ({
  recorded: recorded as unknown as Record<string, RecordedService>,
});
const web = (nodes: Record<string, string>) =>
  zoneState({ web: { placement: { group: 'frontends', nodes } } });

test('invalid and reserved labels are refused', () => {
  const refused = (labels: Record<string, string | null>, why: RegExp) =>
    assert.throws(() => parse(labelChangesSchema, labels, 'the labels'), {
      type: 'InvalidInput',
      message: why,
    });
  refused({ '-a': 'b' }, /-a.*a Kubernetes label key/);
  refused({ [`${'a'.repeat(64)}`]: 'b' }, /a Kubernetes label key/);
  refused({ a: 'b c' }, /the value of a Kubernetes label/);
  refused({ 'node-role.kubernetes.io/master': '' }, /except for groups: "group\.node-restriction/);
  refused(
    { 'zonewright.dev/slot': '7' },
    /outside the reserved prefixes kubernetes\.io, k8s\.io and zonewright\.dev/,
  );
  refused({}, /at least one label/);
  assert.deepEqual(parse(labelChangesSchema, { [FRONTENDS]: 'true', a: null }, 'the labels'), {
    [FRONTENDS]: 'true',
    a: null,
  });
});

test("a group label changes the node's groups in the manifest, and the plan lists the affected services", () => {
  const plan = planLabels(manifest, web({}), { machine, labels: { [FRONTENDS]: 'true' } });
  assert.deepEqual(plan.before, { [FRONTENDS]: null });
  assert.match(plan.services['web'] ?? '', /can be placed on this node at its next roll/);
  const labelled = withManifestEntry(manifest, plan.admission, manifest.updatedAt);
  const groupsOf = (one: typeof manifest) =>
    zoneStateOf(one, undefined).workers.find((worker) => worker.machine === machine)?.groups;
  assert.deepEqual([groupsOf(manifest), groupsOf(labelled)], [[], ['frontends']]);

  const { services, admission } = planLabels(labelled, web({ [machine]: plan.instanceId }), {
    machine,
    labels: { [FRONTENDS]: null },
  });
  assert.match(
    services['web'] ?? '',
    /stays on this node until its next roll, which moves it to another node of group "frontends"/,
  );
  assert.deepEqual(
    admission,
    manifest.made.find(({ step }) => step === admission.step),
  );
  assert.deepEqual(planLabels(manifest, web({}), { machine, labels: { a: 'b' } }).services, {});
});
