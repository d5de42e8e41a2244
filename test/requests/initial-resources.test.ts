/** What a zone begins with, from its file to what its Kubernetes is told. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { readResources } from '../../clients/zones/initial-resources.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/parse.ts';
import { resourcesSchema } from '../../domain/zone/initial-resources.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-resources-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const EXAMPLES = join(import.meta.dirname, '../../examples');
const rendered = (sources: readonly object[], from = folder) =>
  readResources(parse(resourcesSchema, sources, 'the test') ?? [], from, {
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
const objectsIn = (text = '') => (JSON.parse(text) as { objects: { kind: string; data?: object }[] }).objects;

test('manifests are read as Kubernetes reads them, and what others need comes first', async () => {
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
  assert.equal((await rendered(sources))[0]?.digest, found?.digest, 'the same each time');
});

test('what cannot be applied is refused before anything is made, all of it at once', async () => {
  write('secret.yaml', 'apiVersion: v1\nkind: Secret\nmetadata: { name: token }\n');
  write('nameless.yaml', 'apiVersion: v1\nkind: Pod\n');
  write('broken.yaml', 'a: [1\nb: 2\n');
  write('empty.yaml', '---\n');
  const names = ['secret', 'nameless', 'broken', 'empty', 'missing'];
  const said = await issuesOf(names.map((name) => ({ name, path: `${name}.yaml` })));
  assert.match(said, /secret: Secret token: "Secret" — expected no Secret/);
  assert.match(said, /nameless: metadata: \(missing\) — expected metadata with a name/);
  assert.match(said, /broken: line \d/);
  assert.match(said, /empty: path: "empty\.yaml" — expected at least one object/);
  assert.match(said, /missing\.yaml" — expected a file or a folder that exists/);
});

test('the example can be applied', async () => {
  const [found] = await rendered([{ name: 'web', path: 'resources/team-web.yaml' }], EXAMPLES);
  assert.deepEqual(found?.kinds, { Namespace: 1, ResourceQuota: 1, LimitRange: 1, NetworkPolicy: 1 });
});

test('only pods that call AWS by a role are put into the network of their node', async () => {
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
