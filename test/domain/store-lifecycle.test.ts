/** The lifecycle rules of the zone store delete nothing that is needed, and the manual covers every key prefix. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { accountStackTemplate } from '../../domain/iam/account-stack.ts';
import type { StoreLifecycleRule } from '../../domain/store/lifecycle.ts';

const ROOT = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

const KMS_ALIAS_PREFIX = 'alias/';

function rulesOf(store: { readonly keepOldVersionsDays?: number }): StoreLifecycleRule[] {
  const place = { region: 'us-east-1', accountId: '123456789012', bucket: 'prod-zones' };
  const { Resources } = accountStackTemplate({ ...place, ...store, domain: 'prod.example.com', present: [] });
  return (Resources['Store']!.Properties['LifecycleConfiguration'] as { Rules: StoreLifecycleRule[] }).Rules;
}

const deletesVersions = (rule: StoreLifecycleRule): boolean =>
  Object.keys(rule).some((key) => key.includes('Expiration'));

/** Finds the prefixes in declarations such as `const planKey = …`, and in every path below a zone's folder. */
function prefixesInSource(): string[] {
  const declaration =
    /(?:const|function) \w*(?:Key|Keys|KeysOf\w+|Folder|Prefix|KEY|FOLDER|PREFIX)\b[^;'`]*['`](?:\$\{storePrefix\})?([a-z-]+(?:\/|\.json))/g;
  const inZone = /zones\/\$\{[\w.]+\}\/([a-z-]+(?:\/|\.json))/g;
  const files = globSync('{activities,agents,clients,connections,domain,machine,workers,workflows}/**/*.ts', {
    cwd: ROOT,
  });
  return files
    .map(read)
    .flatMap((text) => [
      ...[...text.matchAll(declaration)]
        .map(([, prefix]) => prefix!)
        .filter((prefix) => prefix !== 'zones/' && prefix !== KMS_ALIAS_PREFIX),
      ...[...text.matchAll(inZone)].map(([, prefix]) => `zones/*/${prefix}`),
    ]);
}

test('the manual says how long each key prefix in the source is kept', () => {
  const [, section = ''] = read('docs/reference/zone-store.md').split('## How long objects are kept');
  const prefixes = prefixesInSource();
  assert.ok(prefixes.includes('operations/') && prefixes.includes('zones/*/backups/'));
  for (const prefix of prefixes) assert.ok(section.includes(`\`${prefix.replace('*', '<zone>')}\``), prefix);
});

test('by default only the index of operations, audit logs and older copies of the control plane expire, and no object has to be restored before it is read', () => {
  const rules = rulesOf({});
  assert.deepEqual(
    rules.filter(deletesVersions).map(({ Prefix }) => Prefix),
    ['operations/.by-end/', 'audit/', 'control-plane/machine/'],
  );
  assert.equal(rules.find(({ Prefix }) => Prefix === 'control-plane/machine/').ExpirationInDays, undefined);
  const classes = rules.flatMap(({ Transitions = [] }) =>
    Transitions.map(({ StorageClass }) => StorageClass),
  );
  assert.deepEqual(new Set(classes), new Set(['INTELLIGENT_TIERING']));
});

test('keepOldVersionsDays expires no current object, and no version of a backup, a key or an audit record', () => {
  const added = rulesOf({ keepOldVersionsDays: 45 }).slice(rulesOf({}).length);
  assert.ok(added.some(({ Prefix }) => Prefix === 'notifications/'));
  for (const { Id, Prefix = '', ...actions } of added) {
    assert.deepEqual(actions, { Status: 'Enabled', NoncurrentVersionExpiration: { NoncurrentDays: 45 } });
    for (const kept of ['zones/', 'machines/', 'secrets/', 'approvals/', 'operations/', 'recipes/'])
      assert.ok(!kept.startsWith(Prefix) && !Prefix.startsWith(kept), `${Id} covers ${kept}`);
  }
});
