/** UpdateZone when it changes `monitoring`, `https`, `resources` or the zone proxy. */
import assert from 'node:assert/strict';
import type { PlanOf } from '../../../domain/resources/index.ts';
import { securityGroupRuleLines } from '../../../domain/zone/state/amend.ts';
import type { ZoneSpecInput } from '../../../domain/zone/spec/spec.ts';
import { zoneSpec } from '../../domain/zone-fixtures.ts';
import { fails } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import type { Run } from './run.ts';
import { activeZone } from './zones.ts';

const workers = [{ instanceType: 't3.medium', count: 1 }];
const specWith = (settings: Partial<ZoneSpecInput> = {}) => zoneSpec({ workers, ...settings });
const https = { contact: 'ops@example.com' };
const world = activeZone({ workers });
const imageId = world.manifest?.imageId ?? '';

const rendered = [{ name: 'csi', digest: 'a'.repeat(64), kinds: { Deployment: 1 }, stages: 1 }];
const addsResources = {
  spec: specWith({ resources: [{ name: 'csi', path: 'csi.yaml', role: 'ebs-csi' }] }),
  resources: { rendered, apply: rendered, former: [], added: ['csi'] },
};

const MILESTONES =
  /^(manifest\.(settings|specify)|part\.amend|instance\.create|zone\.controllerTags|resources\.apply|store\.purge)/;
/** The calls that matter here, in order. Repetitions are listed once. */
const milestonesOf = ({ cloud }: Run): string[] =>
  cloud.calls
    .flatMap((call) => MILESTONES.exec(call)?.[1] ?? [])
    .filter((call, at, all) => call !== all[at - 1]);
const manifestOf = ({ cloud }: Run) => cloud.world.manifest ?? assert.fail();
const planOf = (run: Run, step: string) => manifestOf(run).made.find((one) => one.step === step)?.plan;
const namesOf = (run: Run) =>
  (planOf(run, 'dns/public-names') as PlanOf<'dns-records'>).records.map(({ name }) => name);

function assertFinished(run: Run): void {
  const { settingsUpdate, formerSettings, made } = manifestOf(run);
  assert.deepEqual(
    [settingsUpdate, formerSettings, made.filter(({ former }) => former)],
    [undefined, undefined, []],
  );
}

decisionTable({ type: 'UpdateZone', world, input: { spec: specWith(), imageId } }, [
  {
    when: 'the file turns on https: the border has its permissions and its DNS record before it boots',
    input: { spec: specWith({ https }) },
    then: 'done',
    check: (run) => {
      const first = ['manifest.settings', 'part.amend', 'manifest.specify'];
      assert.deepEqual(milestonesOf(run), [...first, 'store.purge', 'instance.create', 'manifest.settings']);
      assert.match(JSON.stringify(planOf(run, 'access/role-border')), /zones\/zone03\/https/);
      assert.ok(namesOf(run).includes('*.zone03.prod.example.com'));
      assertFinished(run);
    },
  },
  {
    when: 'the zone proxy moves: the old border is asked nothing, and its port is closed last',
    input: { temporal: { address: 'proxy.example.com:7300', namespace: 'prod' } },
    then: 'done',
    check: (run) => {
      const { calls } = run.cloud;
      const early = calls.slice(
        0,
        calls.findIndex((call) => call.startsWith('instance.create')),
      );
      assert.deepEqual(
        early.filter((call) => /^(apiserver|cluster|discovery|etcd|node)/.test(call)),
        [],
      );
      assert.deepEqual(milestonesOf(run).slice(-3), ['instance.create', 'part.amend', 'manifest.settings']);
      const rules = securityGroupRuleLines(planOf(run, 'network/security-group-rules-border'));
      assert.deepEqual(
        rules.filter((line) => line.includes('Temporal')),
        ['out tcp 7300 to 0.0.0.0/0 (Temporal)'],
      );
      assert.equal(manifestOf(run).facts?.temporal.address, 'proxy.example.com:7300');
      assertFinished(run);
    },
  },
  {
    when: 'the file adds a controller: it has its permissions and tags before it is applied, and no machine is replaced',
    input: addsResources,
    then: 'done',
    check: (run) => {
      const last = ['zone.controllerTags', 'resources.apply', 'store.purge', 'manifest.settings'];
      assert.deepEqual(milestonesOf(run), ['manifest.settings', 'part.amend', 'manifest.specify', ...last]);
      assert.match(JSON.stringify(planOf(run, 'access/role-worker')), /ec2:AttachVolume/);
      assert.deepEqual(manifestOf(run).facts?.resources, rendered);
      assertFinished(run);
    },
  },
  {
    when: 'a resource cannot be applied: the manifest keeps what the next update has to do',
    input: addsResources,
    answers: { 'resources.apply': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
    check: (run) => assert.deepEqual(manifestOf(run).settingsUpdate?.resources?.apply, rendered),
  },
  {
    when: 'the input changes "resources" without their rendering',
    input: { spec: addsResources.spec },
    then: 'InvalidInput',
    changes: [],
  },
]);

decisionTable(
  { type: 'UpdateZone', world: activeZone({ workers, https }), input: { spec: specWith(), imageId } },
  [
    {
      when: 'the file turns off https: the certificates are deleted after the border is replaced',
      then: 'done',
      check: (run) => {
        assert.deepEqual(milestonesOf(run).slice(-3), [
          'instance.create',
          'store.purge',
          'manifest.settings',
        ]);
        assert.doesNotMatch(JSON.stringify(planOf(run, 'access/role-border')), /https/);
        assert.ok(namesOf(run).every((name) => !name.startsWith('*')));
        assertFinished(run);
      },
    },
  ],
);
