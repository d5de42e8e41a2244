/** Tests the plans of `zone create --from-backup` and `etcd drill`. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { RELEASE_TAG } from '../../domain/image/tags.ts';
import { planDrill, type DrillRequest, type KnownZone } from '../../domain/plans/recovery/drill.ts';
import { planRecovery } from '../../domain/plans/recovery/recover.ts';
import { readRecoverySource } from '../../connections/backups/recovery-source.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { planFirstServices, plannedManifest } from '../../domain/plans/service/new-zone.ts';
import { rolloutSettingsOf } from '../../domain/plans/service/rollout-settings.ts';
import { initialZoneLayout } from '../../domain/zone/layout/layout.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { backupsChangeLines } from '../../domain/plans/zone/backup-settings.ts';
import { planCarryOver } from '../../domain/plans/zone/carry-over.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { ingressRuleLines } from '../../domain/plans/zone/print-plan.ts';
import { planPromotion } from '../../domain/plans/zone/promote.ts';
import { DEFAULT_RETENTION } from '../../domain/etcd/retention.ts';
import { scheduleOf } from '../../domain/scheduled-operation.ts';
import { parse } from '../../domain/input/parse.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { CREATED } from './backup-fixture.ts';
import { recordedService } from './recorded-service.ts';
import {
  BACKUP,
  BACKUP_KEYS,
  backupDocuments,
  PROOF_KEY,
  secretDocument,
  storeWith,
  type Documents,
} from './recovery-fixture.ts';
import { activeZone, planOf, zoneFacts, zoneSpec } from './zone-fixtures.ts';
import { GENESIS, HOSTS } from './genesis-fixtures.ts';
import { annotated, deployment, object, read } from '../services/manifest-fixtures.ts';
import { storedServices } from '../services/stored-services.ts';
import { PREVIOUS_RELEASE, ZONEWRIGHT_VERSION } from '../../domain/release.ts';

const OLD = 'a'.repeat(12);
const NEW = 'b'.repeat(12);
const HTTP = { public_endpoints: [{ name: 'web', port: 80, scheme: 'http' }] };
const HTTPS = { contact: 'ops@example.com' };
const SIGN_IN = { issuer: 'https://id.example.com', clientId: 'zone', emailDomains: ['*'] };
const WITH_SIGN_IN = { public_endpoints: [{ ...HTTP.public_endpoints[0], enable_sso_proxy: true }] };

/** The documents of a backup of zone03. Only the services' specifications matter. */
function documentsOf(
  services: Readonly<Record<string, object>> = {},
  zone: Partial<ZoneSpecInput> = {},
): Documents {
  const recorded = Object.entries(services).map(([name, more]) => {
    const given = { containers: [{ name: 'app', image: 'app:1', port: 80 }], ...more };
    const spec = parse(servicesSchema, { [name]: given }, 'the test')[name];
    return [name, { ...recordedService(name), spec }];
  });
  const manifest = plannedManifest(planOf(zone), zoneSpec(zone), zoneFacts());
  return backupDocuments({ ...manifest, createdAt: CREATED }, Object.fromEntries(recorded));
}

const sourceIn = (documents: Documents, backup?: string) =>
  readRecoverySource(
    storeWith(documents),
    { zone: 'zone03', backup, secrets: ['zone04-sign-in'] },
    Date.now(),
  );

const recover = async (documents: Documents, zone: Partial<ZoneSpecInput> = {}, image = {}) =>
  planRecovery(
    await sourceIn(documents, BACKUP),
    { spec: zoneSpec({ zone: 4, ...zone }), facts: zoneFacts(), image },
    nodeUserData,
  );

const without = (documents: Documents, key: string): Documents =>
  Object.fromEntries(Object.entries(documents).filter(([name]) => name !== key));
const changed = (documents: Documents, key: string, change: object): Documents => ({
  ...documents,
  [key]: { ...documents[key], ...change },
});

suite('a zone from a backup', () => {
  test('checks each service in the way that it can answer', async () => {
    const { outline } = await recover(
      documentsOf({
        db: {},
        shop: { public_endpoints: [{ name: 'shop', port: 80, scheme: 'http' }] },
        web: { ...HTTP, num_instances: 2, health: { path: '/healthz' } },
      }),
    );
    assert.deepEqual(outline.services, [
      { service: 'db', instances: 1 },
      { service: 'shop', instances: 1, request: { path: '/', isHealthCheck: false } },
      { service: 'web', instances: 2, request: { path: '/healthz', isHealthCheck: true } },
    ]);
  });

  test('can have the name of the lost zone, in another region and with a newer Kubernetes', async () => {
    const kubernetes = { ...zoneSpec().kubernetes, version: '1.35.1' };
    const region = { region: 'eu-west-1', availabilityZones: ['eu-west-1a', 'eu-west-1b', 'eu-west-1c'] };
    const { outline } = await recover(documentsOf({ web: HTTP }, { kubernetes }), { zone: 3, ...region });
    assert.deepEqual([outline.zone, outline.sourceZone, outline.backup], ['zone03', 'zone03', BACKUP]);
  });

  test('has a hash that covers the zone and the services', async () => {
    const plans = await Promise.all([
      recover(documentsOf({ web: {} })),
      recover(documentsOf({ web: {} })),
      recover(documentsOf({ web: { drain_seconds: 1 } })),
      recover(documentsOf({ web: {} }), { border: { instanceType: 't3.large' } }),
    ]);
    assert.equal(plans[0].outline.hash, plans[1].outline.hash);
    assert.equal(new Set(plans.map(({ outline }) => outline.hash)).size, 3);
  });

  test("keeps a secret's version if it still exists, and otherwise takes the latest and says so", async () => {
    const documents = documentsOf({ web: { secrets: [{ name: 'db', version: OLD }] } });
    const kept = await recover({ ...documents, ...secretDocument('db', OLD, NEW) });
    assert.deepEqual(
      [kept.outline.secrets, kept.outline.replacedSecrets],
      [[{ name: 'db', version: OLD }], []],
    );
    const replaced = await recover({ ...documents, ...secretDocument('db', NEW) });
    assert.deepEqual(replaced.outline.replacedSecrets, ['db']);
    assert.equal(replaced.services['web']?.secrets?.[0]?.version, NEW);
  });

  test('uses a partly proven backup only if it is named', async () => {
    const documents = changed(documentsOf(), PROOF_KEY, { verdict: 'partly proven' });
    await assert.rejects(sourceIn(documents), /Cannot find a proven backup of zone "zone03"/);
    assert.equal((await recover(documents)).outline.backup, BACKUP);
  });

  const lostKey = { key: 'zones/zone03/pki/secrets-encryption/key.sealed', because: 'it does not exist' };
  const REFUSALS: Readonly<Record<string, readonly [plan: () => Promise<unknown>, message: RegExp]>> = {
    'an unproven backup': [
      () => recover(without(documentsOf(), PROOF_KEY)),
      /is unproven.*etcd prove zone03/,
    ],
    'a damaged backup': [
      () => recover(changed(documentsOf(), PROOF_KEY, { verdict: 'not proven' })),
      /is damaged/,
    ],
    'a backup without a recovery set': [
      () => recover(without(documentsOf(), BACKUP_KEYS.recoverySet)),
      /no recovery set.*etcd restore zone03/,
    ],
    "another backup's recovery set": [
      () => recover(changed(documentsOf(), BACKUP_KEYS.recoverySet, { backup: 'other' })),
      /belongs to backup "other"/,
    ],
    'a missing encryption key': [
      () => recover(changed(documentsOf(), BACKUP_KEYS.recoverySet, { missing: [lostKey] })),
      /Cannot find ".*secrets-encryption\/key\.sealed" in the recovery set/,
    ],
    'a missing secret': [
      () => recover(documentsOf({ web: { secrets: [{ name: 'db', version: OLD }] } })),
      /web\.secrets\[0\]: "db".*secret set db/,
    ],
    'a missing sign-in secret': [
      () => recover(documentsOf({ web: WITH_SIGN_IN }), { https: HTTPS, signIn: SIGN_IN }),
      /secret set zone04-sign-in/,
    ],
    'an older Kubernetes': [
      () => recover(documentsOf(), { kubernetes: { ...zoneSpec().kubernetes, version: '1.35.9' } }),
      /1\.36\.3, which is newer than the zone's 1\.35\.9/,
    ],
    'an image of the previous release, whose border starts no services': [
      () => recover(documentsOf(), {}, { [RELEASE_TAG]: PREVIOUS_RELEASE }),
      /was baked by .* Name a recipe instead/,
    ],
    'a service without a node to run on': [
      () => recover(documentsOf({ web: { scheduling_group: 'gpu' } })),
      /services of backup .* in zone04\n.*web\.scheduling_group: "gpu"/,
    ],
  };
  for (const [what, [plan, message]] of Object.entries(REFUSALS))
    test(`refuses ${what}`, () => assert.rejects(plan(), { type: 'InvalidInput', message }));

  test('starts a service without its metric gate, which has no traffic to measure', () => {
    const { strategy } = recordedService('web', {
      strategy: { gate: { prometheus: 'https://prometheus.example.com', query: 'up', above: 0 } },
    }).spec;
    const gateWith = (options: { skipGate?: true }) =>
      rolloutSettingsOf({ service: 'web', strategy, options, count: 1, old: [] }).gate;
    assert.equal(gateWith({})?.query, 'up');
    assert.equal(gateWith({ skipGate: true }), undefined);
  });
});

suite('a drill', () => {
  const { bucket } = zoneFacts();
  const known = (zone: number, more: Partial<KnownZone> = {}): KnownZone => ({
    zone: zoneName(zone),
    state: 'active',
    spec: zoneSpec({ zone }),
    imageId: zoneFacts().imageId,
    ...more,
  });
  const drill = async (documents: Documents, zones: KnownZone[] = [], request: Partial<DrillRequest> = {}) =>
    planDrill(
      { source: await sourceIn(documents), zones: [known(3), ...zones], image: {} },
      { bucket, ...request },
      nodeUserData,
    );

  test('uses an existing VPC only if the zone has a spare range there now', async () => {
    const vpc = { id: 'vpc-11111111', internetGateway: 'igw-11111111' };
    const network = { cidr: '10.20.8.0/23', vpc };
    const withSpare = { ...network, vpc: { ...vpc, spareCidr: '10.20.10.0/23' } };
    const placeOf = async (backedUp: object, ...zones: KnownZone[]) => {
      const source = await sourceIn(documentsOf({}, { network: backedUp }));
      const planned = planDrill({ source, zones, image: {} }, { bucket }, nodeUserData).outline.spec.network;
      return [planned.vpc?.id, planned.cidr];
    };
    const original = known(3, { spec: zoneSpec({ network: withSpare }) });
    const upgraded = known(4, { spec: zoneSpec({ zone: 4, network: { vpc, cidr: '10.20.10.0/23' } }) });
    assert.deepEqual(await placeOf(network), [undefined, undefined]);
    assert.deepEqual(await placeOf(network, original), [vpc.id, '10.20.10.0/23']);
    assert.deepEqual(await placeOf(withSpare, upgraded), [vpc.id, '10.20.8.0/23']);
    await assert.rejects(placeOf(withSpare, original, upgraded), /zone04 uses its spare range/);
  });

  test('maps registries, unless the border would ignore the map', async () => {
    const documents = documentsOf({ web: {} });
    const mapRegistry = ['app=copies.test/app'];
    const { services } = await drill(documents, [], { mapRegistry });
    assert.equal(services.web.containers[0].image, 'copies.test/app:1');
  });

  test('of a zone without a public domain has none either', async () => {
    const zone = { dns: { public: false } };
    const manifest = plannedManifest(planOf(zone), zoneSpec(zone), zoneFacts());
    const { outline } = await drill(backupDocuments({ ...manifest, createdAt: CREATED }, {}));
    assert.equal(outline.spec.dns.public, false);
  });

  test('of a zone with a genesis host gets an EC2 director', async () => {
    const zone = { hosts: HOSTS };
    const facts = { genesis: GENESIS };
    const manifest = plannedManifest(planOf(zone, facts), zoneSpec(zone), zoneFacts(facts));
    const { outline } = await drill(backupDocuments({ ...manifest, createdAt: CREATED }, {}));
    assert.equal(outline.facts.genesis, undefined);
  });

  const PRODUCTION: Partial<ZoneSpecInput> = {
    border: { instanceType: 't3.small', loadBalancer: true },
    api: { by: 'load-balancer', from: ['192.0.2.0/24'] },
    https: { ...HTTPS, domain: 'shop.example.com', challenge: 'dns' },
    signIn: SIGN_IN,
    ingress: {},
    monitoring: true,
    alerts: [{ webhook: 'https://alerts.example.com/' }],
    awsRoles: true,
    network: {
      egress: [{ cidr: '0.0.0.0/0' }],
      routes: [{ cidr: '10.30.0.0/16', transitGateway: 'tgw-11111111' }],
    },
    selfReplace: {},
    backups: { every: '1h', drill: { every: '7d' } },
    resources: [{ name: 'ebs', path: 'ebs.yaml', role: 'ebs-csi' }],
  };

  test('builds a zone that takes no traffic, runs nothing unattended and has no controller permissions', async () => {
    const { spec, facts, creation } = (await drill(documentsOf({}, PRODUCTION))).outline;
    const plan = planZone(spec, facts, nodeUserData);
    const original = planZone(zoneSpec(PRODUCTION), zoneFacts(), nodeUserData);
    assert.equal(plan.hash, creation);
    const exposure = (zone: typeof plan) => {
      const roles = zone.steps
        .filter(({ kind }) => kind === 'role')
        .map((step) => step.plan as PlanOf<'role'>);
      const actions = roles.flatMap(({ statements }) => statements.flatMap(({ Action }) => Action));
      return {
        isOpen: ingressRuleLines(zone).some((line) => line.includes('0.0.0.0/0')),
        servesIngresses: JSON.stringify(zone.steps).includes('"ingress":true'),
        hasBalancer: zone.steps.some(({ kind }) => kind === 'load-balancer'),
        hasEgressRules: JSON.stringify(zone.steps).includes('network.egress'),
        hasRoutes: zone.steps.some(({ kind }) => kind === 'transit-attachment'),
        hasAwsRoles: zone.steps.some(({ kind }) => kind === 'issuer-keys'),
        changesEc2: actions.some((action) => action.startsWith('ec2:')),
        changesDns: actions.some((action) => action.startsWith('route53:')),
        isWatched: zone.selfReplace !== undefined,
        isBackedUp: zone.backups !== undefined,
        alertsOrSignsIn: /alerts\.example\.com|id\.example\.com/.test(configsOf(zone === plan)),
      };
    };
    const configsOf = (isDrill: boolean): string => {
      const layout = isDrill
        ? initialZoneLayout(spec, facts)
        : initialZoneLayout(zoneSpec(PRODUCTION), zoneFacts());
      return JSON.stringify(layout.machines.map((machine) => machineConfig(layout, machine)));
    };
    for (const [what, is] of Object.entries(exposure(original))) assert.ok(is, `the original: ${what}`);
    for (const [what, is] of Object.entries(exposure(plan))) assert.ok(!is, `the temporary zone: ${what}`);
    assert.match(configsOf(true), /"orders":false/);
    assert.doesNotMatch(configsOf(false), /"orders"/);
    assert.throws(
      () => planPromotion(plannedManifest(plan, spec, facts), { names: [], withdraw: false }, []),
      /Cannot promote zone "zone13": it is the temporary zone of a recovery drill of zone03/,
    );
  });

  test('reaches TLS services and services with a sign-in, and leaves out those that need the outside', async () => {
    const services = {
      ...(await read([
        JSON.parse(
          JSON.stringify(deployment('agent')).replace(/"image":"[^"]+"/, '"image":"velero/velero:1"'),
        ),
      ])),
      api: {
        public_endpoints: [{ name: 'api', port: 80 }],
        service_credentials: [{ name: 'api', enable_server: true }],
      },
      legacy: { scheduling_group: 'rack' },
      portal: { oauth2_clients: [{ name: 'portal', version: OLD }] },
      ...storedServices('shop').specs,
      ...(await read([
        deployment('upload'),
        annotated(object('ServiceAccount', 'upload'), { 'eks.amazonaws.com/role-arn': 'arn' }),
      ])),
      ...(await read([deployment('worker')])),
      web: WITH_SIGN_IN,
    };
    const hosts = { cidr: '192.168.7.0/24' };
    const { outline, services: started } = await drill(documentsOf(services, { ...PRODUCTION, hosts }));
    assert.deepEqual(Object.keys(outline.leftOut), ['agent', 'legacy', 'portal', 'shop']);
    assert.deepEqual(outline.withoutAws, [{ service: 'upload', name: 'upload', namespace: 'shop' }]);
    assert.equal(started['upload'], undefined, 'its manifests stay out of the temporary zone');
    assert.equal(started['worker'].from.isRestored, true);
    assert.ok(outline.services.some(({ service }) => service === 'worker'));
    assert.deepEqual(
      outline.services.filter(({ request }) => request).map(({ service }) => service),
      ['api', 'web'],
    );
    const { spec, facts } = outline;
    const [api] = planFirstServices(
      plannedManifest(planZone(spec, facts, nodeUserData), spec, facts),
      started,
    ).rolls;
    assert.equal(api?.shape.health.secure, true);
    assert.equal(spec.hosts, undefined);
  });

  test("takes a free number, and a destroyed zone's only if it must", async () => {
    const zoneOf = async (zones: KnownZone[], into?: number[]) =>
      (await drill(documentsOf(), zones, { into })).outline.zone;
    const lost = known(13, { state: 'destroyed' });
    assert.equal(await zoneOf([]), 'zone13');
    assert.equal(await zoneOf([known(13)]), 'zone11');
    assert.equal(await zoneOf([lost]), 'zone11');
    assert.equal(await zoneOf([{ ...lost, facts: zoneFacts({ drill: { of: 'zone03' } }) }]), 'zone13');
    assert.equal(await zoneOf([lost], [3, 13]), 'zone13');
    assert.equal(await zoneOf([], [4]), 'zone04');
    await assert.rejects(zoneOf([], [3]), /zone03 is not free/);
    await assert.rejects(zoneOf([known(4), known(5)], [4, 5]), /no zone number is free/);
  });

  test("gets a VPC range of the original's size that no other zone has", async () => {
    const network = { cidr: '10.255.240.0/20' };
    const neighbour = known(5, { spec: zoneSpec({ zone: 5, network: { cidr: '10.255.224.0/23' } }) });
    const { spec } = (await drill(documentsOf({}, { network }), [neighbour])).outline;
    assert.equal(spec.network.cidr, '10.255.208.0/20');
    assert.equal((await drill(documentsOf())).outline.spec.network.cidr, undefined);
  });

  test('is refused while an earlier one has a zone, without its image, and from another bucket', async () => {
    const left = known(13, {
      state: 'destroying',
      facts: zoneFacts({ drill: { of: 'zone03', operation: 'x' } }),
    });
    await assert.rejects(drill(documentsOf(), [left]), /zone13, the temporary zone of "x", still exists/);
    await assert.rejects(drill(documentsOf(), [], { bucket: 'other' }), /not taken into the bucket "other"/);
  });

  test("boots the zone's current image, unless this release has baked the backup's", async () => {
    const source = await sourceIn(documentsOf({}, { monitoring: true }));
    const temporal = { address: 'moved.example.com:7234', namespace: 'moved' };
    const spec = zoneSpec({ kubernetes: { ...zoneSpec().kubernetes, version: '1.36.9' } });
    const zones = [known(3, { imageId: 'ami-0000000b', spec, facts: { ...zoneFacts(), temporal } })];
    const currentImage = { [RELEASE_TAG]: ZONEWRIGHT_VERSION };
    const bootedWith = (image) => {
      const { outline } = planDrill({ source, zones, image, currentImage }, { bucket }, nodeUserData);
      const {
        spec: { image: named, kubernetes, monitoring },
        facts,
      } = outline;
      return [named.id, facts.imageId, kubernetes.version, Boolean(monitoring), facts.temporal.address];
    };
    for (const image of [{ [RELEASE_TAG]: '0.3.0' }, { [RELEASE_TAG]: PREVIOUS_RELEASE }, {}, undefined])
      assert.deepEqual(bootedWith(image), [
        'ami-0000000b',
        'ami-0000000b',
        '1.36.9',
        false,
        temporal.address,
      ]);
    const { imageId, spec: backedUp, facts } = source.manifest;
    assert.deepEqual(bootedWith(currentImage), [
      imageId,
      imageId,
      backedUp.kubernetes.version,
      true,
      facts.temporal.address,
    ]);
  });

  test('says what to do if neither the backup nor the zone has an image of this release', async () => {
    const source = await sourceIn(documentsOf());
    const drillOf = (zone, currentImage) => () =>
      planDrill({ source, zones: [zone], image: undefined, currentImage }, { bucket }, nodeUserData);
    const previous = { [RELEASE_TAG]: PREVIOUS_RELEASE };
    assert.throws(
      drillOf(known(3, { imageId: 'ami-0000000b' }), previous),
      /run "zonewright migrate zone03"/,
    );
    assert.throws(drillOf(known(3, { state: 'destroyed' })), /zone create FILE --from-backup/);
  });

  test('in the zone file needs two hours between runs, and is in the plan', () => {
    const withDrill = (settings: object) => zoneSpec({ backups: { every: '1h', drill: settings } });
    assert.throws(
      () => withDrill({ every: '1h' }),
      /backups\.drill\.every: "1h" — expected at least 2 hours/,
    );
    assert.throws(() => withDrill({ cron: '0 * * * *' }), /backups\.drill\.cron.*at least 2 hours/);
    assert.throws(() => withDrill({ cron: 'often' }), /five cron fields/);
    assert.throws(() => withDrill({}), /exactly one of "every" and "cron"/);
    const { backups } = withDrill({ cron: '0 6 * * mon' });
    assert.match(
      backupsChangeLines({ after: backups }).join('\n'),
      /a drill at "0 6 \* \* mon" .*real secrets/,
    );
  });

  test("schedule moves to an upgrade's new zone, unless that zone's file changes it", () => {
    const backups = { every: '1h', drill: { every: '7d' } };
    const schedules = [
      scheduleOf('drill-zone03', {
        type: 'RecoveryDrill',
        zone: 'zone03',
        cadence: { everyMs: 1e9 },
        input: {},
      }),
    ];
    const carried = (next: ZoneSpecInput['backups']) =>
      planCarryOver(
        activeZone({ backups }),
        { schedules, rules: DEFAULT_RETENTION, watch: undefined },
        zoneSpec({ zone: 4, backups: next }),
      ).schedules.map(({ id }) => id);
    assert.deepEqual(carried(backups), ['drill-zone04']);
    assert.deepEqual(carried({ every: '1h' }), []);
  });
});
