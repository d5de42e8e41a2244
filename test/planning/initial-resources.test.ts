/** Tests how a zone's initial resources are read, validated and turned into Kubernetes objects. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { initialResourcesForPlan, renderInitialResources } from '../../planning/zones/initial-resources.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  initialResourcesSchema,
  type RenderedResources,
} from '../../domain/zone/kubernetes/initial-resources.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-resources-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const EXAMPLES = join(import.meta.dirname, '../../examples');
const rendered = (sources: readonly object[], from = folder) =>
  renderInitialResources(parse(initialResourcesSchema, sources, 'the test') ?? [], from, {
    program: () => assert.fail('Manifests need no Helm'),
    kubernetesVersion: '1.36.3',
  });
const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
const issuesOf = async (sources: readonly object[]): Promise<string> => {
  const error: unknown = await rendered(sources).then(
    () => undefined,
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof InvalidInput, String(error));
  return error.message;
};
const objectsIn = (text = '') =>
  (JSON.parse(text) as { objects: { kind: string; metadata: { name: string }; data?: object }[] }).objects;

test('manifests are parsed as Kubernetes parses them, and the namespace comes first', async () => {
  mkdirSync(join(folder, 'all'));
  write(
    'all/2.yaml',
    'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: a }\ndata: { mode: 0644, at: 12:30 }\n---\n---\n',
  );
  write(
    'all/3.json',
    '{"kind": "List", "items": [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b"}}]}',
  );
  write('all/README.md', 'not a manifest');
  const sources = [{ name: 'maps', path: 'all', namespace: 'team' }];
  const [found] = await rendered(sources);
  assert.deepEqual(found?.kinds, { ConfigMap: 2 });
  const objects = objectsIn(found?.text);
  assert.deepEqual(
    objects.map(({ kind }) => kind),
    ['Namespace', 'ConfigMap', 'ConfigMap'],
  );
  assert.deepEqual(objects[1]?.data, { mode: 420, at: '12:30' });
  assert.equal((await rendered(sources))[0]?.digest, found?.digest, 'the digest is deterministic');
});

test('all invalid manifests are reported at once, before anything is created', async () => {
  write('nameless.yaml', 'apiVersion: v1\nkind: Pod\n');
  write('broken.yaml', 'a: [1\nb: 2\n');
  write('empty.yaml', '---\n');
  const names = ['nameless', 'broken', 'empty', 'missing'];
  const message = await issuesOf(names.map((name) => ({ name, path: `${name}.yaml` })));
  assert.match(
    message,
    /nameless: nameless\.yaml, line 1 \(Pod\): metadata: \(missing\) — expected metadata with a name/,
  );
  assert.match(message, /broken: broken\.yaml, line \d/);
  assert.match(message, /empty: path: "empty\.yaml" — expected at least one object/);
  assert.match(message, /missing\.yaml" — expected a file or a folder that exists/);
});

test('the example manifest is valid', async () => {
  const [found] = await rendered([{ name: 'web', path: 'resources/team-web.yaml' }], EXAMPLES);
  assert.deepEqual(found?.kinds, { Namespace: 1, ResourceQuota: 1, LimitRange: 1, NetworkPolicy: 1 });
});

test('only pods that need an IAM role get hostNetwork', async () => {
  const items = ['DaemonSet', 'Deployment'].map((kind) => ({
    apiVersion: 'apps/v1',
    kind,
    metadata: { name: 'a' },
    spec: { template: { spec: {} } },
  }));
  write('driver.json', JSON.stringify({ kind: 'List', items }));
  const roles = [undefined, 'ebs-csi', 'cloud-controller'];
  const all = await rendered(roles.map((role, at) => ({ name: `a${at}`, path: 'driver.json', role })));
  const onHost = all.map(({ text }) =>
    objectsIn(text)
      .filter((one) => JSON.stringify(one).includes('"hostNetwork":true'))
      .map(({ kind }) => kind),
  );
  assert.deepEqual(onHost, [[], ['Deployment'], ['DaemonSet', 'Deployment']]);
});

const configMap = (name: string): string => `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: ${name} }\n`;

test('typed and nested lists are expanded into their items', async () => {
  const roles =
    '{ apiVersion: rbac.authorization.k8s.io/v1, kind: RoleList, items: [{ metadata: { name: a } }, { metadata: { name: b } }] }';
  const allowList = '{ apiVersion: example.com/v1, kind: AllowList, metadata: { name: a } }';
  write('lists.yaml', `kind: List\nitems: [${roles}, ${allowList}]`);
  assert.deepEqual((await rendered([{ name: 'lists', path: 'lists.yaml' }]))[0]?.kinds, {
    Role: 2,
    AllowList: 1,
  });
});

test('the order of a file is kept, unless an object comes before its namespace', async () => {
  const namespace = (name: string) => `apiVersion: v1\nkind: Namespace\nmetadata: { name: ${name} }\n`;
  write(
    'order.yaml',
    [configMap('a'), namespace('one'), configMap('b, namespace: two'), namespace('two')].join('---\n'),
  );
  const [found] = await rendered([{ name: 'order', path: 'order.yaml' }]);
  assert.deepEqual(
    objectsIn(found?.text).map(({ metadata }) => metadata.name),
    ['a', 'one', 'two', 'b'],
  );
});

test('each error names the file, the line and the object', async () => {
  mkdirSync(join(folder, 'faults'));
  write('faults/a.yaml', `${configMap('a')}---\nkind: List\nitems: [{ kind: Role, metadata: { name: b } }]`);
  write('faults/b.yaml', 'apiVersion: batch/v1\nkind: Job\nmetadata: { generateName: a- }\n---\nhunter2');
  write('faults/c.yaml', `${configMap('a')}---\na: *missing`);
  const message = await issuesOf([{ name: 'x', path: 'faults' }]);
  assert.match(message, /faults\/a\.yaml, line 5, item 1 \(Role b\): apiVersion: \(missing\)/);
  assert.match(
    message,
    /faults\/b\.yaml, line 1 \(Job\): metadata\.name: .*only a chart may use generateName/,
  );
  assert.match(message, /faults\/b\.yaml, line 5: "a string"/);
  assert.match(message, /faults\/c\.yaml, line 5: "\*missing"/);
  write('faults/kustomization.yaml', 'resources: [a.yaml]');
  assert.match(await issuesOf([{ name: 'x', path: 'faults' }]), /kubectl kustomize/);
});

test('a Secret is stored encrypted, also in a list, but an empty token or a custom kind of that name is not', async () => {
  write(
    'secrets.yaml',
    'apiVersion: v1\nkind: SecretList\nitems: [{ metadata: { name: a }, type: kubernetes.io/service-account-token, data: { a: aHVudGVyMg== } }]',
  );
  const all = await rendered([{ name: 'x', path: 'secrets.yaml' }]);
  assert.doesNotMatch(all[0]?.text ?? assert.fail(), /aHVudGVyMg/);
  assert.match(all[0]?.secrets ?? '', /aHVudGVyMg/);
  const secret = 'kind: Secret\nmetadata: { name: a }\n';
  write(
    'secrets.yaml',
    `apiVersion: example.com/v1\n${secret}---\napiVersion: v1\n${secret}type: kubernetes.io/service-account-token`,
  );
  const harmless = await rendered([{ name: 'x', path: 'secrets.yaml' }]);
  assert.deepEqual([harmless[0]?.kinds, harmless[0]?.secrets], [{ Secret: 2 }, undefined]);
});

test('aliases, nesting and objects beyond their limits are refused, naming the limit', async () => {
  const levels = Array.from({ length: 12 }, (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(9)}]`);
  const cases = [
    [`a0: &a0 x\n${levels.join('\n')}`, /at most 2000000 values/],
    [`a: ${'['.repeat(100_000)}`, /at most 500 levels/],
    ['{"a":'.repeat(100_000), /at most 500 levels/],
    [`${configMap('huge')}data: { a: ${'x'.repeat(3 * 2 ** 20)} }`, /\(ConfigMap huge\).*at most 3 MiB/],
  ] as const;
  for (const [text, limit] of cases) {
    write('limit.yaml', text);
    assert.match(await issuesOf([{ name: 'x', path: 'limit.yaml' }]), limit);
  }
});

test('a manifest may be a URL, without credentials', async (t) => {
  const server = createServer(({ url }, response) =>
    response.writeHead(url === '/a.yaml' ? 200 : 404).end(configMap('a')),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  assert.deepEqual((await rendered([{ name: 'x', path: `http://${host}/a.yaml` }]))[0]?.kinds, {
    ConfigMap: 1,
  });
  assert.match(await issuesOf([{ name: 'x', path: `http://${host}/b.yaml` }]), /b\.yaml.*answered 404/);
  assert.throws(
    () => rendered([{ name: 'x', path: `http://me:word@${host}/a.yaml` }]),
    /without credentials/,
  );
});

test('a large object goes through the store, which the border may read', async () => {
  const lines = Array.from({ length: 12_000 }, (_, at) => `  key${at}: a${hash('sha512', `${at}`)}`);
  write('large.yaml', `${configMap('large')}data:\n${lines.join('\n')}`);
  write('small.yaml', configMap('small'));
  const all = await rendered(['small', 'large'].map((name) => ({ name, path: `${name}.yaml` })));
  const readable = (resources: RenderedResources[]): string[] => {
    const { steps } = planZone(zoneSpec(), zoneFacts({ resources }), nodeUserData);
    const role = JSON.stringify(steps.find(({ step }) => step === 'access/role-border'));
    return role.match(/resources\/[^"]*/g) ?? [];
  };
  const planned = initialResourcesForPlan(all);
  assert.ok(JSON.stringify(planned).length < 500);
  assert.deepEqual(
    readable(planned),
    all.map(({ digest }) => `resources/${digest.slice(0, 16)}*.json`),
  );
  // Stored zone manifests can have entries without stages, and their border's role must not change.
  assert.deepEqual(readable(planned.map(({ stages: _stages, ...entry }) => entry)), []);
});
