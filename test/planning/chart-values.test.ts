/** A chart gets the values that Helm's own flags would give it, although no text among them is an argument of Helm. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { hash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import * as fc from 'fast-check';
import { parse } from 'yaml';
import { Chart } from '../../planning/charts/chart.ts';
import { isChart, type ChartOptions } from '../../planning/charts/options.ts';
import { kubernetesObjectsIn } from '../../planning/kubernetes-manifests/files.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { isExhaustive, seed } from '../sampling.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-chart-values-'));
const [chart, valuesFile, log] = ['chart', 'values.yaml', 'arguments'].map((name) => join(folder, name));
const CLUSTER = { kubernetesVersion: '1.34.0', apis: ['v1', 'v1/ConfigMap'], find: async () => undefined };
let helm;

before(async () => {
  helm = await obtainToolByName('helm');
  mkdirSync(join(chart, 'templates'), { recursive: true });
  writeFileSync(join(chart, 'Chart.yaml'), 'apiVersion: v2\nname: dump\nversion: 1.2.3\n');
  writeFileSync(join(chart, 'values.yaml'), 'a: { x: 1 }\nb: kept\n');
  writeFileSync(
    join(chart, 'templates/dump.yaml'),
    'apiVersion: v1\nkind: ConfigMap\nmetadata: { name: dump }\ndata: { values: {{ printf "%#v" (toJson .Values) }}, type: {{ typeOf .Values.b | quote }} }\n',
  );
  writeFileSync(valuesFile, 'l: [{ x: 1 }, { y: 2 }, 3]\n');
  writeFileSync(join(folder, 'helm'), `#!/bin/sh\necho "$@" >>${log}\nexec ${helm} "$@"\n`, { mode: 0o755 });
});
after(() => rmSync(folder, { recursive: true, force: true }));

const render = (source: string, options: ChartOptions) =>
  Chart.use(
    source,
    options,
    async () => join(folder, 'helm'),
    async (one) =>
      (await one.render({ ...CLUSTER, release: 'r', namespace: 'n', after: 0 })).documents[0]?.value,
  );

test('--set and --set-string give the values that Helm gives', async () => {
  const key = fc.constantFrom('a.x', 'a.y', 'b', 'l[0].x', 'l[1].z', String.raw`c\.d`, 'e.f[1]');
  const value = fc.constantFrom(
    ...String.raw`hunter2 hunter2\,b hunter2=b 5 007 -3 1000000 1.5 TRUE null {hunter2,2} {} é\\`.split(' '),
    '',
  );
  const flag = fc.array(fc.tuple(key, value), { minLength: 1, maxLength: 3 });
  const flags = fc.array(
    flag.map((all) => all.map((one) => one.join('=')).join(',')),
    { maxLength: 2 },
  );
  await fc.assert(
    fc.property(flags, flags, async (set, setString) => {
      const args = [...set.map((one) => `--set=${one}`), ...setString.map((one) => `--set-string=${one}`)];
      const real = spawnSync(helm, ['template', 'r', chart, `--values=${valuesFile}`, ...args], {
        encoding: 'utf8',
      });
      fc.pre(real.status === 0);
      assert.deepEqual(await render(chart, { values: [valuesFile], set, setString }), parse(real.stdout));
    }),
    { seed: Number(seed), numRuns: isExhaustive ? 300 : 12 },
  );
  await render(chart, { set: ['password=hunter2'], setString: ['pin=987654'] });
  assert.doesNotMatch(readFileSync(log, 'utf8'), /hunter2|987654/);
});

test('a malformed flag is refused without its value', () =>
  assert.rejects(render(chart, { set: ['password=hunter,2'] }), ({ message }: Error) => {
    assert.match(message, /--set.*key=value/s);
    return !message.includes('hunter');
  }));

test('an archive and a registry give the same chart as its folder', async (t) => {
  execFileSync(helm, ['package', chart, `--destination=${folder}`]);
  const archive = join(folder, 'dump-1.2.3.tgz');
  assert.deepEqual(await render(archive, {}), await render(chart, {}));

  const blobs = new Map<string, Buffer>();
  const blob = (mediaType: string, bytes: Buffer) => {
    const digest = `sha256:${hash('sha256', bytes)}`;
    blobs.set(digest, bytes);
    return { mediaType, digest, size: bytes.length };
  };
  const config = blob(
    'application/vnd.cncf.helm.config.v1+json',
    Buffer.from('{"name":"dump","version":"1.2.3"}'),
  );
  const layers = [blob('application/vnd.cncf.helm.chart.content.v1.tar+gzip', readFileSync(archive))];
  const type = 'application/vnd.oci.image.manifest.v1+json';
  const manifest = blob(
    type,
    Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: type, config, layers })),
  );
  const registry = createServer(({ url = '' }, response) => {
    const digest = url.endsWith('/manifests/1.2.3') ? manifest.digest : url.split('/').at(-1)!;
    const bytes = blobs.get(digest);
    if (!bytes) return void response.writeHead(404).end();
    response.writeHead(200, {
      'content-type': type,
      'content-length': bytes.length,
      'docker-content-digest': digest,
    });
    response.end(bytes);
  });
  await once(registry.listen(0, '127.0.0.1'), 'listening');
  t.after(() => registry.close());
  const reference = `oci://127.0.0.1:${(registry.address() as AddressInfo).port}/dump`;
  const validate = (version: string) =>
    zonewright(['validate', reference, '--version', version, '--plain-http']);
  assert.deepEqual(await render(reference, { version: '1.2.3', plainHttp: true }), await render(chart, {}));
  assert.match((await validate('1.2.3')).stdout, /valid/);
  const missing = await validate('9.9.9');
  assert.equal(missing.code, 2);
  assert.match(missing.stdout + missing.stderr, /a chart that Helm can download/);
});

test('a folder of manifests stays one, even if a file is named Chart.yaml', async () => {
  const plain = join(folder, 'plain');
  mkdirSync(plain);
  for (const text of ['apiVersion: v1\nkind: ConfigMap\nmetadata: { name: a }\n', '# empty\n']) {
    writeFileSync(join(plain, 'Chart.yaml'), text);
    assert.equal(await isChart(plain), false);
  }
  assert.equal(await isChart(chart), true);
});

test("Helm's lines about a registry are skipped", () => {
  const text = `Pulled: example.com/a:1\nDigest: sha256:00\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: { name: a }\n`;
  const origins = kubernetesObjectsIn(Buffer.from(text), 'input').map(({ origin }) => origin);
  assert.deepEqual(origins, ['input, line 4']);
});
