/** Plans of migrations, from the manifest that 0.1.0 wrote. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { ruleDiffLines } from '../../domain/zone/state/amend.ts';
import { zoneManifestSchema, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { planMigration, type MigrateRequest } from '../../domain/plans/zone/migrate.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const sample = new URL('../fixtures/releases/0.1.0/stored/store/zones/zone03/manifest.json', import.meta.url);
const old = parseStoredJsonText(zoneManifestSchema, readFileSync(sample, 'utf8'), 'the sample');
const current = activeZone({ border: { instanceType: 't3.small', count: 2 } }).manifest as ZoneManifest;

function plan(manifest: ZoneManifest, changes: Partial<MigrateRequest> = {}) {
  assert.ok(manifest.facts);
  const same = {
    imageId: manifest.imageId,
    temporal: manifest.facts.temporal,
    schedules: [],
    directorsDown: false,
  };
  return planMigration(manifest, { ...same, ...changes }, nodeUserData);
}

const replaced = ({ borders }: ReturnType<typeof plan>) => borders.map(({ remove }) => remove.machine);

test('a zone of 0.1.0 gets three CAs, and a border that may reach the zone proxy', () => {
  const made = plan(old, {
    imageId: 'ami-2',
    temporal: { address: 'proxy.example.com:7234', namespace: 'dev' },
  });
  assert.deepEqual(
    made.authorities.map(({ step }) => step),
    ['pki/ssh-hosts', 'pki/ssh-people', 'pki/services'],
  );
  assert.deepEqual(replaced(made), ['border-0']);
  assert.match(JSON.stringify(made.borders[0]?.join.steps), /proxy\.example\.com:7234/);
  assert.ok(made.rules.flatMap(ruleDiffLines).includes('+ out tcp 7234 to 0.0.0.0/0 (Temporal)'));
});

test('a current zone needs nothing', () => {
  const { authorities, rules, borders, register } = plan(current);
  assert.deepEqual([authorities, rules, borders, register], [[], [], [], []]);
});

test('a border whose replacement was interrupted comes first', () => {
  const made = current.made.filter(({ step }) => !/border-1\/(instance|certificates)/.test(step));
  assert.deepEqual(replaced(plan({ ...current, made }, { imageId: 'ami-2' })), ['border-1', 'border-0']);
});

test('a border that was replaced while the directors were down is registered once they are up', () => {
  const step = 'machines/border-0/discovery';
  const manifest = {
    ...current,
    made: current.made.map((one) => (one.step === step ? { ...one, former: [] } : one)),
  };
  assert.deepEqual(
    plan(manifest).register.map((one) => one.step),
    [step],
  );
  assert.deepEqual(plan(manifest, { directorsDown: true }).register, []);
  assert.deepEqual(plan(manifest, { imageId: 'ami-2' }).register, []);
});

test('the approval covers the schedules and whether the directors are down', () => {
  const plans = [
    plan(current),
    plan(current, { schedules: ['backup-zone03'] }),
    plan(current, { directorsDown: true }),
  ];
  assert.equal(new Set(plans.map(({ hash }) => hash)).size, 3);
});
