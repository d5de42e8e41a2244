/** Tests a zone's earliest certificate expiry, using stored release data and a TLS server that acts as the zone proxy. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { createServer } from 'node:tls';
import pMap from 'p-map';
import { createSelfSignedCa } from '../../../activities/pki/authority.ts';
import { CertificateMetrics } from '../../../clients/metrics/certificates.ts';
import { certificateLines } from '../../../clients/terminal/certificates.ts';
import { readZoneCertificates } from '../../../clients/zones/certificates.ts';
import { listZoneKeys } from '../../../clients/zones/keys.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { DAY } from '../../../domain/durations.ts';
import { authorityProfile } from '../../../domain/pki/authorities.ts';
import { earliestExpiryPerKind } from '../../../domain/pki/expiry.ts';
import { parseStoredJsonText } from '../../../domain/store/formats.ts';
import { zoneManifestSchema, type ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { BUCKET, CREDENTIALS, openTestStore, REGION, type TestStore } from '../../machine/stand-ins.ts';
import { Scrape } from '../../workers/scrape.ts';
import { issueProxyCertificate } from '../../workers/zone-proxy-certificate.ts';

const MANIFEST = 'zones/zone03/manifest.json';
const authority = await createSelfSignedCa(authorityProfile('kubernetes', 'example.test'), 1);
let store: TestStore;
let context: ZonewrightContext;

before(async () => {
  store = await openTestStore();
  const { accessKeyId, secretAccessKey } = CREDENTIALS;
  const aws = { region: REGION, endpoint: store.endpoint, credentials: { accessKeyId, secretAccessKey } };
  context = { name: 'dev', temporal: {}, aws, store: { bucket: BUCKET } } as ZonewrightContext;
});
after(() => store[Symbol.asyncDispose]());

/** Stores the zone that a release recorded. The samples have no certificates of worker-1. */
async function storeZoneOf(release: string): Promise<ZoneManifest> {
  const folder = join(import.meta.dirname, '../../fixtures/releases', release, 'stored/store');
  for (const path of [
    MANIFEST,
    ...globSync(['machines/*/certificates.json', 'zones/*/pki/*/*'], { cwd: folder }),
  ])
    await store.put(
      decodeURIComponent(path),
      readFileSync(join(folder, path), 'utf8').replaceAll('zonewright-dev', BUCKET),
    );
  return parseStoredJsonText(zoneManifestSchema, await store.get(MANIFEST), MANIFEST);
}

for (const [release, machine, ca] of [
  ['0.1.0', 'etcd-server of director-0 2027-12-26T09:12:53.000Z', 'kubernetes-ca 2036-12-23T10:12:11.000Z'],
  ['0.2.0', 'kubelet-client of worker-0 2027-12-26T09:16:52.000Z', 'kubernetes-ca 2036-12-23T10:16:09.000Z'],
] as const)
  test(`machines of ${release}: the one-day bootstrap certificate does not count, and a missing document is named`, async () => {
    const { earliest, unchecked } = await readZoneCertificates(context, await storeZoneOf(release));
    assert.deepEqual(
      earliest.map(({ name, expiresAt }) => `${name} ${expiresAt}`),
      [machine, ca],
    );
    assert.match(unchecked.join('\n'), /^worker-1: ".*" is missing from the zone store$/);
  });

test('every CA, key and certificate of a zone of 0.2.0 is listed, with the CA that signed it', async () => {
  const { keys, rotation, unchecked } = await listZoneKeys(context, await storeZoneOf('0.2.0'));
  const find = (name: string) => keys.find((key) => key.name === name);
  assert.partialDeepStrictEqual(find('kubernetes-ca'), {
    kind: 'ca',
    use: 'active',
    expiresAt: '2036-12-23T10:16:09.000Z',
  });
  assert.partialDeepStrictEqual(find('service-account'), { kind: 'key', expiresAt: null });
  assert.partialDeepStrictEqual(find('kubelet-client'), {
    kind: 'machine',
    machine: 'worker-0',
    signedBy: find('kubernetes-ca')?.keyId ?? 'missing',
    expiresAt: '2027-12-26T09:16:52.000Z',
  });
  assert.equal(rotation, null);
  assert.match(
    unchecked.join('\n'),
    /^machines\/worker-1\/certificates: ".*" is missing from the zone store$/m,
  );
});

test("the zone proxy's certificate is read even when it has expired, and appears in the metrics", async (t) => {
  const manifest = await storeZoneOf('0.2.0');
  const server = createServer(issueProxyCertificate(authority, -2)).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const withProxy = { ...context, zoneProxy: { address, listen: address, certFile: '', keyFile: '' } };
  const proxyOf = async () =>
    (await readZoneCertificates(withProxy, manifest)).earliest.find(({ kind }) => kind === 'zone-proxy');
  assert.equal((await proxyOf())?.state, 'expired');

  server.setSecureContext(issueProxyCertificate(authority, 10.5));
  const text = certificateLines(await readZoneCertificates(withProxy, manifest)).join('\n');
  assert.match(text, /^zone-proxy +127\.0\.0\.1:\d+ +[\d-]{10} +10$/m);
  assert.match(text, /^warning: zone-proxy certificate .* expires on .*"zoneProxy\.certFile"/m);

  const metrics = new CertificateMetrics(withProxy);
  await metrics.update();
  const scrape = new Scrape(await metrics.registry.metrics());
  const at = (name: string, kind: string): number =>
    (scrape.value(`zonewright_certificate_${name}_timestamp_seconds`, { zone: 'zone03', kind }) ?? 0) * 1_000;
  assert.equal(at('expiry', 'machine'), Date.parse('2027-12-26T09:16:52Z'));
  assert.equal(at('expiry', 'ca') - at('warning', 'ca'), 90 * DAY);
  assert.equal(at('expiry', 'zone-proxy') - at('warning', 'zone-proxy'), 15 * DAY);
  assert.equal(scrape.value('zonewright_certificates_unchecked', { zone: 'zone03' }), 1);

  server.close();
  const { unchecked } = await readZoneCertificates(withProxy, manifest);
  assert.match(unchecked.at(-1) ?? '', /^zone proxy at 127\.0\.0\.1:\d+: /);
});

test('a worker that did not renew and one with a damaged document are found among 500 workers', async (t) => {
  const { made } = await storeZoneOf('0.2.0');
  const entry = made.find(({ step }) => step === 'machines/worker-0/certificates') ?? assert.fail();
  const text = await store.get(entry.ref?.id ?? '');
  const late = JSON.parse(text) as { certificates: Record<string, string> };
  late.certificates['kube-proxy'] = issueProxyCertificate(
    authority,
    (Date.parse('2020-01-01') - Date.now()) / DAY,
  ).cert;
  const special: Readonly<Record<number, string>> = { 7: '{', 417: JSON.stringify(late) };
  const put = async (slot: number) => {
    const id = `machines/${slot}/certificates.json`;
    await store.put(id, special[slot] ?? text);
    return { ...entry, step: `machines/worker-${slot}/certificates`, ref: { id } };
  };
  const workers = await pMap(Array(500).keys(), put, { concurrency: 16 });
  const began = performance.now();
  const cpu = process.cpuUsage();
  const { earliest, unchecked } = await readZoneCertificates(context, { made: workers });
  t.diagnostic(
    `read in ${Math.round(performance.now() - began)} ms, CPU ${Math.round(process.cpuUsage(cpu).user / 1_000)} ms`,
  );
  assert.deepEqual([earliest[0]?.name, earliest[0]?.state], ['kube-proxy of worker-417', 'expired']);
  assert.match(unchecked.join('\n'), /^worker-7: /);
  assert.equal(unchecked.length, 1);
});

test("a machine's certificate is valid through its renewal day, expiring from day 305, and expired after day 365", () => {
  const certificate = { kind: 'machine', name: 'a', notBefore: 0, notAfter: 365 * DAY } as const;
  const states = [244, 304, 305, 365, 365.1].map(
    (day) => earliestExpiryPerKind([certificate], day * DAY)[0]?.state,
  );
  assert.deepEqual(states, ['valid', 'valid', 'expiring', 'expiring', 'expired']);
});
