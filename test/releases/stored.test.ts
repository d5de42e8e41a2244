/** Today's code against the documents that each release stored, and each release's readers against today's documents. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { before, describe, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { EC2Client } from '@aws-sdk/client-ec2';
import { MockActivityEnvironment } from '@temporalio/testing';
import { extract } from 'tar-stream';
import { z } from 'zod';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { readLockRecord } from '../../activities/cloud/store/locks.ts';
import { readZoneWatchSettings } from '../../activities/cloud/store/schedules.ts';
import { planStore, readPlan } from '../../activities/cloud/store/plans.ts';
import { readServicesSpecOrThrow, readActiveZoneState } from '../../activities/cloud/store/services.ts';
import { collectRecoverySet } from '../../activities/etcd/recovery-set-mutations.ts';
import { machineCertificatesHandler } from '../../activities/pki/machine-certificates-handler.ts';
import type { HandlerContext } from '../../activities/runtime/handler-types.ts';
import { readRenderedResources } from '../../activities/cloud/store/rendered-resources.ts';
import { listImages } from '../../planning/images/catalog.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { canonicalArchiveListing, type ArchiveEntry } from '../../domain/image/archive.ts';
import { readBackups } from '../../connections/backups/catalogue.ts';
import { manifestOfRecoverySet, servicesOfRecoverySet } from '../../domain/backups/recovery-set.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { nextLockState } from '../../domain/lock/leases.ts';
import { machineCertificatesSchema } from '../../domain/machine-config.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { formatServicesApplyPlan, planApply, type ApplyPlan } from '../../domain/plans/service/apply.ts';
import type { RunningService } from '../../domain/services/state/record.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { instanceProfileStep } from '../../domain/zone/steps/access-steps.ts';
import {
  resourceRefsByStep,
  zoneManifestSchema,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { requireProvenSnapshot } from '../../domain/plans/etcd/restore.ts';
import { signCertificateRenewalRequests } from '../../workers/renewals.ts';
import { isRecord } from '../../domain/unknown-values.ts';
import { memoryCloud, withSnapshotObjects, type MemoryCloud } from './memory-cloud.ts';
import { PREVIOUS_RELEASE } from '../../domain/release.ts';
import { recordStoredSamples } from './record-stored.ts';
import { documentsAmong, lostIn, readSamples, SCHEMAS } from './stored-documents.ts';

type Samples = ReadonlyMap<string, string>;

const RELEASES = join(import.meta.dirname, '../fixtures/releases');
const folderOf = (release: string): string => join(RELEASES, release, 'stored');
const releases = readdirSync(RELEASES).filter((release) => existsSync(folderOf(release)));
const bucket = 'zonewright-dev';
const zone = 'zone03';
const { signal } = new AbortController();

/** Samples without a schema. Other tests read them, except logs, placeholders, empty index entries and `leases.json` of 0.1.0. */
const WITHOUT_SCHEMA =
  /\.(pem|key|yml|md|db|receipt|tar\.gz)$|\/(log|rolled-back)$|\/(access|spent|\.by-end)\/|^(readers|image-tags)\.json$|\/(plan|leases|keys|lock|sealed-objects)\.json$|^store\/(services|resources)\//;

const manifestIn = (samples: Samples): ZoneManifest =>
  parseStoredJsonText(
    zoneManifestSchema,
    samples.get(`store/zones/${zone}/manifest.json`) ?? '',
    'the manifest',
  );

/** A store with the samples, in which each certificate is newer than its signing request. */
function cloudWith(samples: Samples): MemoryCloud {
  const cloud = memoryCloud();
  const isAnswer = (path: string): number => Number(path.endsWith('/certificates.json'));
  for (const [path, text] of [...samples].toSorted(([a], [b]) => isAnswer(a) - isAnswer(b)))
    if (path.startsWith('store/')) cloud.put(path.slice('store/'.length), text, { 'zonewright-zone': zone });
  return cloud;
}

test('both early releases have samples, and 0.2.0 has one of every format', () => {
  assert.deepEqual(releases.slice(0, 2), ['0.1.0', '0.2.0']);
  const formats = new Set(documentsAmong(readSamples(folderOf('0.2.0'))).map(({ format }) => format));
  assert.equal(formats.size, 25);
});

for (const release of releases) {
  const samples = readSamples(folderOf(release));
  const documents = documentsAmong(samples);

  describe(`what ${release} stored`, () => {
    test('every document is read, and no value is lost', () => {
      const unread = [...samples.keys()].filter((path) => !documents.some((one) => one.path === path));
      assert.deepEqual(
        unread.filter((path) => !WITHOUT_SCHEMA.test(path)),
        [],
      );
      for (const { path, text, schema } of documents)
        assert.deepEqual(lostIn(parseStoredJsonText(schema, text, path), JSON.parse(text)), [], path);
    });

    test('every format keeps unknown fields, and refuses a newer format number and invalid JSON by name', () => {
      for (const { path, text, schema } of documents) {
        const changed = (fields: object): string => JSON.stringify({ ...JSON.parse(text), ...fields });
        const read = parseStoredJsonText(schema, changed({ later: [1] }), path);
        assert.deepEqual(isRecord(read) && read['later'], [1], path);
        const errorWith = (words: string) => (error: Error) =>
          error.message.includes(path) && error.message.includes(words);
        assert.throws(
          () => parseStoredJsonText(schema, changed({ format: 99 }), path),
          errorWith('upgrade zonewright'),
        );
        assert.throws(
          () => parseStoredJsonText(schema, text.trimEnd().slice(0, -1), path),
          errorWith('expected JSON'),
        );
      }
    });

    test('the next operation gets the zone under a higher fence', async () => {
      const { holding: stored } = await readLockRecord(cloudWith(samples).clients.s3, bucket, zone, signal);
      const at = '2030-01-01T00:00:00.000Z';
      const request = {
        operation: 'new.1',
        workflowId: 'new',
        firstRunId: '1',
        type: 'NodeJoin',
        zone,
        askedAt: at,
        wait: true,
      };
      const findings = { lives: new Map([['new.1', 'at work' as const]]), quiet: at, at };
      const held = nextLockState(nextLockState(stored, [request], findings), [request], findings);
      assert.deepEqual([held.operation, held.number], ['new.1', stored.number + 2]);
    });

    test('its backup is proven and can be restored', async () => {
      const [backup] = await readBackups(
        s3BackupStore(withSnapshotObjects(cloudWith(samples)).clients.s3, bucket, signal),
        zone,
        Date.now(),
      );
      assert.equal(backup?.state, 'proven');
      const snapshot = requireProvenSnapshot(
        { ...manifestIn(samples), createdAt: backup.claim?.zoneCreatedAt ?? '' },
        backup,
      );
      assert.equal(snapshot.revision, snapshot.nonce?.revision);
    });

    test('a new backup of its zone gets a recovery set with every CA and service', async () => {
      const set = await collectRecoverySet(
        cloudWith(samples).clients.s3,
        { bucket, zone, backup: 'b' },
        signal,
      );
      const isKey = (key: string): boolean => key.endsWith('/key.sealed');
      assert.deepEqual(
        set.documents.filter(({ key, sealed }) => isKey(key) && sealed).map(({ key }) => `store/${key}`),
        [...samples.keys()]
          .filter((path) => path.startsWith('store/') && isKey(path))
          .toSorted((a, b) => a.localeCompare(b)),
      );
      assert.deepEqual(set.missing, []);
      assert.deepEqual(manifestOfRecoverySet(set), manifestIn(samples));
      const { services } = JSON.parse(samples.get(`store/zones/${zone}/services.json`) ?? '') as {
        services: object;
      };
      assert.deepEqual(Object.keys(servicesOfRecoverySet(set).services), Object.keys(services));
    });

    test('an unchanged services.yml plans no change, or one roll that says why', async () => {
      const discovered = (service: string): RunningService['definition'] =>
        JSON.parse(samples.get(`discovery/definitions/${service}`) ?? '');
      // The command line plans from the record, and the operation from what the border finds.
      for (const definitionOf of [undefined, discovered]) {
        const { plan, text } = await planServices(release, (web) => web, definitionOf);
        if (release === '0.1.0') assert.match(text, /^web: replace .*never root/s);
        else assert.deepEqual([plan.rolls, plan.adjustments, plan.unchanged], [[], [], ['api', 'web']]);
      }
    });

    if (release === '0.1.0')
      test('a service that the zone could not start again is refused, instead of rolled', () =>
        assert.rejects(
          planServices(release, (web) => web, undefined, ['api']),
          /remove "service_credentials"/,
        ));

    test('a changed services.yml still plans the change', async () => {
      const withContainer =
        (fields: object) =>
        (web: ServiceSpec): ServiceSpec => ({
          ...web,
          containers: web.containers.map((container) => ({ ...container, ...fields })),
        });
      for (const fields of [{ image: 'web:2' }, { user: 1_000 }, { environment: { A: 'b' } }]) {
        const { plan, text } = await planServices(release, withContainer(fields));
        assert.deepEqual(
          plan.rolls.map(({ service }) => service),
          ['web'],
        );
        assert.equal(text.includes('never root'), release === '0.1.0');
      }
      if (release === '0.1.0') return;
      const { plan } = await planServices(release, (web) => ({ ...web, num_instances: 6 }));
      assert.deepEqual([plan.rolls, plan.adjustments.map(({ count }) => count)], [[], [6]]);
    });

    test('plans, sent services, rendered resources, recipe archives and image tags are read', async () => {
      const { clients } = cloudWith(samples);
      for (const [path, text] of samples) {
        const digest = basename(path).split('.')[0] ?? '';
        if (path.endsWith('/plan.json')) {
          const plan = await readPlan<'CreateZone'>(
            planStore(clients.s3, bucket),
            path.split('/')[2] ?? '',
            signal,
          );
          assert.equal(plan.hash, manifestIn(samples).plan);
        } else if (path.startsWith('store/services/')) {
          const services = await readServicesSpecOrThrow(clients.s3, { bucket, services: digest }, signal);
          assert.deepEqual(lostIn(services, JSON.parse(text)), []);
        } else if (path.startsWith('store/resources/') && !path.endsWith('.receipt')) {
          const read = () => readRenderedResources(clients.s3, bucket, digest);
          const { namespace, objects, stages } = await new MockActivityEnvironment().run(read);
          const applied = new Set(stages.flatMap((stage) => stage.objects));
          assert.deepEqual([namespace, applied.size], ['tools', objects.length]);
        } else if (path.endsWith('.tar.gz')) {
          assert.equal(await digestOfArchive(join(folderOf(release), path)), digest);
        }
      }
      const tags = JSON.parse(samples.get('image-tags.json') ?? '') as Record<string, string>;
      const Images = [
        { ImageId: 'ami-1', Tags: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })) },
      ];
      const ec2 = Object.assign(Object.create(EC2Client.prototype) as EC2Client, {
        send: () => Promise.resolve({ Images }),
      });
      const [image] = await listImages({ ec2 });
      assert.deepEqual(
        [image?.recipe, image?.recipeDigest],
        [tags['zonewright:recipe'], tags['zonewright:recipe-digest']],
      );
    });

    test('its machines get renewed certificates, in a document with only the keys that they know', async () => {
      const { cloud, machines } = withMachines(samples);
      assert.deepEqual(await signCertificateRenewalRequests(cloud.clients, bucket, signal), {
        signed: 0,
        problems: [],
      });
      for (const [key, { text }] of Array.from(cloud.objects))
        if (key.includes('/csr/')) cloud.put(key, text);
      const worker = machines.find(({ plan }) => plan.role === 'worker')?.key ?? '';
      const request = (id: string): string => worker.replace('certificates.json', `csr/${id}.pem`);
      // A worker node may not have the border's certificate.
      cloud.put(request('operator'), cloud.objects.get(request('kube-proxy'))?.text ?? '');
      assert.deepEqual(await signCertificateRenewalRequests(cloud.clients, bucket, signal), {
        signed: 3,
        problems: [],
      });
      for (const { key } of machines) {
        assertRenewed(cloud.objects.get(key)?.text ?? '', samples.get(`store/${key}`) ?? '');
        assert.deepEqual(cloud.objects.get(key)?.metadata, { format: '1', 'zonewright-zone': zone });
      }
    });

    test('the certificates of its machines match their plans, and can be removed', async () => {
      const { cloud, machines } = withMachines(samples);
      const handler = machineCertificatesHandler(cloud.clients, { bucket, pollMs: 0 });
      for (const { plan, owner, key } of machines) {
        const context = { owner, signal } as HandlerContext;
        const [found] = await handler.describe(plan, context);
        assert.deepEqual(found?.mismatch, []);
        await handler.remove(found.ref, plan, context);
        assert.equal(cloud.objects.has(key), false);
      }
    });
  });
}

describe('what this checkout stores', () => {
  let samples: Samples;
  let written: MemoryCloud;
  before(async () => {
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-stored-'));
    try {
      written = await recordStoredSamples(folder);
      samples = readSamples(folder);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });

  test('the recorder writes a sample of every format', () => {
    assert.deepEqual([...new Set(documentsAmong(samples).map(({ format }) => format))], Object.keys(SCHEMAS));
  });

  test('every document in the store has a format number, in its content or else in its metadata', () => {
    const unnumbered = [...written.objects]
      .filter(([key]) => !key.endsWith('.pem') && !key.endsWith('/result.json')) // The latter is copied from a history.
      .filter(([, { text, metadata }]) => JSON.parse(text).format !== 1 && metadata?.['format'] !== '1');
    assert.deepEqual(
      unnumbered.map(([key]) => key),
      [],
    );
  });

  test('a watch is read without its format number, which would change the plan of zone adopt', async () => {
    const [key = '', { text = '' } = {}] =
      [...written.objects].find(([one]) => one.startsWith('watches/')) ?? [];
    const { format, ...watch } = JSON.parse(text) as Record<string, unknown>;
    assert.equal(format, 1);
    assert.deepEqual(
      await readZoneWatchSettings(written.clients.s3, bucket, basename(key, '.json'), signal),
      watch,
    );
  });

  // The borders and agents of the previous release keep running after an upgrade.
  test('the readers of the previous release accept it', () => {
    const text = readFileSync(join(folderOf(PREVIOUS_RELEASE), 'readers.json'), 'utf8');
    // Zod compiles the patterns of a JSON Schema without Unicode support, so those that need it cannot be checked.
    const readers = JSON.parse(text, (key, value) =>
      key === 'pattern' && /\\p\{/i.test(value) ? undefined : value,
    ) as Record<string, z.core.JSONSchema.JSONSchema>;
    for (const document of documentsAmong(samples)) {
      const reader = readers[document.format];
      const [feature = ''] = /^features\/[^/]+/.exec(document.path) ?? [];
      const isLaterFeature = !existsSync(join(folderOf(PREVIOUS_RELEASE), feature));
      if (reader === undefined || isLaterFeature) continue;
      assert.deepEqual(
        z.fromJSONSchema(reader).safeParse(JSON.parse(document.text)).error?.issues,
        undefined,
        document.path,
      );
    }
  });

  // Samples cannot hold every optional field. This finds one that was renamed or removed.
  for (const release of releases.filter((one) => one !== '0.1.0'))
    test(`every field that ${release} could store is still known`, () => {
      const fieldsIn = (all: Samples) => fieldsOfSchema({ properties: JSON.parse(all.get('readers.json')) });
      const known = new Set(fieldsIn(samples));
      const gone = fieldsIn(readSamples(folderOf(release))).filter((field) => !known.has(field));
      assert.deepEqual(gone, []);
    });

  test('the first signing requires only the requests that a machine of the previous release makes', () => {
    const profiles = (all: Samples): Set<string> =>
      new Set([...all.keys()].filter((path) => /^store\/.*\/csr\//.test(path)).map((path) => basename(path)));
    assert.deepEqual(profiles(samples), profiles(readSamples(folderOf(PREVIOUS_RELEASE))));
  });
});

/** The path of every field in a JSON Schema. */
function fieldsOfSchema(schema, path = ''): string[] {
  const { properties = {}, items, additionalProperties, anyOf = [], oneOf = [], allOf = [] } = schema;
  return [
    ...Object.entries(properties).flatMap(([key, field]) => [
      `${path}.${key}`,
      ...fieldsOfSchema(field, `${path}.${key}`),
    ]),
    ...(items ? fieldsOfSchema(items, `${path}[]`) : []),
    ...(additionalProperties ? fieldsOfSchema(additionalProperties, `${path}.*`) : []),
    ...[...anyOf, ...oneOf, ...allOf].flatMap((one) => fieldsOfSchema(one, path)),
  ];
}

/** Plans the release's own `services.yml` against its record, with `web` changed. */
async function planServices(
  release: string,
  change: (web: ServiceSpec) => ServiceSpec,
  definitionOf?: (service: string) => RunningService['definition'],
  only = release === '0.1.0' ? ['web'] : undefined,
): Promise<{ readonly plan: ApplyPlan; readonly text: string }> {
  const { clients } = cloudWith(readSamples(folderOf(release)));
  const ground = await readActiveZoneState(clients.s3, { bucket, zone }, signal);
  const file = await readServices(join(folderOf(release), 'services.yml'));
  const running = Object.entries(ground.recorded).map(([service, { generations, definition }]) => [
    service,
    { generations, definition: definitionOf?.(service) ?? definition },
  ]);
  const plan = planApply({
    ground,
    only,
    services: { ...file, web: change(file['web'] ?? assert.fail('no service "web"')) },
    running: Object.fromEntries(running),
    options: rollOptionsSchema.parse({}),
    prune: false,
  });
  return { plan, text: formatServicesApplyPlan(plan, ground) };
}

interface SampleMachine {
  /** The store key of its certificates. */
  readonly key: string;
  readonly plan: z.output<typeof machineCertificates.plan>;
  readonly owner: HandlerContext['owner'];
}

/** The same store, and an EC2 that knows the machines whose certificates are among the samples. */
function withMachines(samples: Samples): { readonly cloud: MemoryCloud; readonly machines: SampleMachine[] } {
  const cloud = cloudWith(samples);
  const { made } = manifestIn(samples);
  const machines = made
    .filter(({ kind, ref }) => kind === 'machine-certificates' && cloud.objects.has(ref?.id ?? ''))
    .map(({ plan, owner, ref }) => ({
      key: ref?.id ?? '',
      plan: machineCertificates.plan.parse(plan),
      owner,
    }));
  assert.equal(machines.length, 3);
  for (const { plan } of machines) {
    const profileName = String(resourceRefsByStep(made).get(instanceProfileStep(plan.role))?.['profileName']);
    cloud.instances.set(plan.instanceId, { privateIp: String(plan.facts['privateIp']), profileName });
  }
  return { cloud, machines };
}

const keyPaths = (value: unknown): string[] =>
  isRecord(value)
    ? Object.entries(value)
        .flatMap(([key, inner]) => [key, ...keyPaths(inner).map((path) => `${key}.${path}`)])
        .toSorted()
    : [];

function assertRenewed(renewedText: string, formerText: string): void {
  assert.deepEqual(keyPaths(JSON.parse(renewedText)), keyPaths(JSON.parse(formerText)));
  const renewed = parseStoredJsonText(machineCertificatesSchema, renewedText, 'the renewed certificates');
  const former = parseStoredJsonText(machineCertificatesSchema, formerText, 'the former certificates');
  assert.deepEqual(renewed.authorities, former.authorities);
  const authorities = Object.values(former.authorities).map((pem) => new X509Certificate(pem ?? ''));
  for (const [id, pem] of Object.entries(former.certificates)) {
    const old = new X509Certificate(pem);
    const fresh = new X509Certificate(renewed.certificates[id] ?? '');
    assert.notEqual(fresh.serialNumber, old.serialNumber, id);
    assert.deepEqual(
      [fresh.subject, fresh.issuer, fresh.keyUsage],
      [old.subject, old.issuer, old.keyUsage],
      id,
    );
    const names = fresh.subjectAltName?.split(', ') ?? [];
    assert.deepEqual(old.subjectAltName?.split(', ').filter((name) => !names.includes(name)) ?? [], [], id);
    assert.ok(fresh.publicKey.equals(old.publicKey), id);
    assert.ok(
      authorities.some(({ publicKey }) => fresh.verify(publicKey)),
      id,
    );
  }
}

async function digestOfArchive(path: string): Promise<string> {
  const tar = extract();
  tar.end(gunzipSync(readFileSync(path)));
  const entries: ArchiveEntry[] = [];
  for await (const entry of tar) {
    const { name, mode = 0, size = 0 } = entry.header;
    entries.push({ path: name, mode, bytes: size, sha256: sha256Hex(await textOf(entry)) });
  }
  return sha256Hex(canonicalArchiveListing(entries));
}

test('the recorder writes a sample of every format from the newest histories too', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-stored-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  await recordStoredSamples(folder);
  const formats = new Set(documentsAmong(readSamples(folder)).map(({ format }) => format));
  assert.deepEqual([...formats], Object.keys(SCHEMAS));
});
