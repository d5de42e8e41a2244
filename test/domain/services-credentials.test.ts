/** `service_credentials`: validation, the contents of the certificates, and which containers and nodes get them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { planApply } from '../../domain/plans/service/apply.ts';
import {
  CREDENTIALS_ANNOTATION,
  certificateProfilesOfService,
  credentialsAnnotationSchema,
} from '../../domain/services/spec/credentials.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import {
  assignedAndStandbyNodeIds,
  placeService,
  placementAfterNodeRemoval,
} from '../../domain/services/spec/placement.ts';
import { planRoll, formatRollPlan } from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicePodSettingsOf, serviceVersionOf } from '../../domain/services/kubernetes/shape.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { whyPodIsNotReady } from '../../domain/failures/pod.ts';
import { planJoin } from '../../domain/plans/node/join.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { someWorkers } from './workers.ts';
import { activeZone } from './zone-fixtures.ts';

const host = { instanceId: 'i-0123456789abcdef0', role: 'worker', privateIp: '172.16.0.70' } as const;
const spec = (credentials: readonly object[], more: object = {}) => {
  const containers = [{ name: 'app', image: 'app:1', port: 80, ...more }];
  const services = { web: { service_credentials: credentials, containers } };
  return parse(servicesSchema, services, 'services.yml')['web']!;
};
const certificates = (credential: object) =>
  certificateProfilesOfService(host, 'web', spec([{ name: 'web', ...credential }]).service_credentials);

test("a credential gives a client certificate, and a server certificate with the host's names and addresses", () => {
  const [client, server, ...more] = certificates({ extra_san: ['api', '*.api'] });
  assert.deepEqual(more, []);
  for (const one of [client, server]) assert.equal(one?.commonName, 'web@i-0123456789abcdef0');
  assert.deepEqual(
    [client?.seenAt, client?.usages, client?.dnsNames, client?.ipAddresses],
    ['x509/web/client', ['client'], [], []],
  );
  assert.deepEqual(
    [server?.seenAt, server?.usages, server?.ipAddresses],
    ['x509/web/server', ['server'], ['172.16.0.70', '127.0.0.1']],
  );
  assert.deepEqual(server?.dnsNames, [
    'web.zone.local',
    '*.web.zone.local',
    'api.zone.local',
    '*.api.zone.local',
    'i-0123456789abcdef0',
    'i-0123456789abcdef0.worker.zone.local',
    'localhost',
  ]);
});

for (const [credential, expected] of [
  [{ enable_client: false }, ['server: server']],
  [{ enable_server: false }, ['client: client']],
  [{ client_cert_mode: 'both' }, ['client: client, server', 'server: server']],
  [{ client_cert_mode: 'server', server_cert_mode: 'client' }, ['client: server', 'server: client']],
  [{ server_cert_mode: 'both' }, ['client: client', 'server: client, server']],
] as const)
  test(`${JSON.stringify(credential)} gives ${expected.join(' and ')}`, () => {
    const made = certificates(credential);
    const sides = made.map(({ seenAt, usages }) => `${seenAt.split('/')[2]}: ${usages.join(', ')}`);
    assert.deepEqual(sides, expected);
    for (const { usages, dnsNames } of made)
      assert.equal(dnsNames.includes('web.zone.local'), (usages as readonly string[]).includes('server'));
  });

test('invalid extra_san names that earlier releases stored are still read, and are ignored', () => {
  const extra_san = ['my_api', 'API', 'api.example.com.', 'a b', 'ü'.repeat(300)];
  const recorded = serviceSchema.parse({ service_credentials: [{ name: 'web', extra_san }] });
  assert.deepEqual(recorded.service_credentials[0]?.extra_san, extra_san);
  const [, server] = certificateProfilesOfService(host, 'web', recorded.service_credentials);
  assert.deepEqual(server?.dnsNames, certificates({})[1]?.dnsNames);
});

test("the longest service name fits in a certificate's common name", () => {
  const [client] = certificateProfilesOfService(
    host,
    'a'.repeat(40),
    spec([{ name: 'x' }]).service_credentials,
  );
  assert.ok((client?.commonName.length ?? 65) <= 64);
});

test("credentials are mounted for the container's user, and only if the service has any", () => {
  const made = (credentials: readonly object[]) => {
    const shape = servicePodSettingsOf(spec(credentials, { user: 1000 }));
    return statefulSet({ service: 'web', generation: 1, version: 'v', first: 1, shape }).spec.template;
  };
  const { metadata, spec: pod } = made([{ name: 'web' }]);
  const { annotations = {} } = metadata as { annotations?: Record<string, string> };
  const wanted = credentialsAnnotationSchema.parse(JSON.parse(annotations[CREDENTIALS_ANNOTATION] ?? ''));
  assert.deepEqual([wanted.service, wanted.users], ['web', [1000]]);
  assert.deepEqual(pod.containers[0]?.volumeMounts, [
    { name: 'credentials-1000', mountPath: '/etc/credentials', readOnly: true },
  ]);
  const [volume] = pod.volumes;
  assert.match(JSON.stringify(volume), /credentials\/web\/[0-9a-f]{12}\/user-1000","type":"Directory"/);
  const without = made([]);
  assert.deepEqual([without.spec.volumes, Object.keys(without.metadata)], [[], ['labels']]);
});

test('credentials change the version only if the service has any', () => {
  const versions = [[], [{ name: 'web' }], [{ name: 'web', extra_san: ['api'] }]].map((credentials) =>
    serviceVersionOf(servicePodSettingsOf(spec(credentials))),
  );
  assert.equal(new Set(versions).size, 3);
  assert.equal('credentials' in servicePodSettingsOf(spec([])), false);
});

test('the plan lists the credentials', () => {
  const options = rollOptionsSchema.parse({});
  const service = { zone: 'zone03', service: 'web', domain: 'zone03.example.com' };
  const zone = { workers: someWorkers(3), hasServicesAuthority: true };
  const text = (credentials: readonly object[]) =>
    formatRollPlan(planRoll({ ...service, ...zone, spec: spec(credentials), running: [], options }));
  assert.match(
    text([{ name: 'web', enable_client: false }]),
    /^ {2}keys {7}web \(server\), generated on each node/m,
  );
  assert.doesNotMatch(text([]), /keys/);
});

test('an older zone without the services CA refuses only services that have credentials', () => {
  const all = activeZone();
  // The fixture's admission entries have empty plans, so the worker nodes are set below.
  const zone = { ...all, made: all.made.filter(({ kind }) => kind !== 'node-admission') };
  const made = zone.made.filter(({ step }) => step !== 'pki/services');
  const plan = (manifest: typeof zone, credentials: readonly object[]) =>
    planApply({
      ground: { ...zoneStateOf(manifest, undefined), workers: someWorkers(3) },
      services: { web: spec(credentials), other: spec([]) },
      running: {},
      options: rollOptionsSchema.parse({}),
      prune: false,
    }).rolls.map(({ service }) => service);
  assert.deepEqual(plan(zone, [{ name: 'web' }]), ['other', 'web']);
  assert.deepEqual(plan({ ...zone, made }, []), ['other', 'web']);
  assert.throws(
    () => plan({ ...zone, made }, [{ name: 'web' }]),
    /web\.service_credentials: .*"web".* — expected no service credentials: an earlier zonewright version created zone "zone03"/,
  );
  assert.equal(planJoin({ ...zone, made }, { role: 'worker' }, nodeUserData).machine.role, 'worker');
});

test("certificates are issued to a service's nodes and to their substitutes, even if two others are cordoned", () => {
  const workers = someWorkers(15);
  const placement = placeService('web', workers, { count: 2 });
  const placed = Object.values(placement.nodes);
  const substitutes = new Set<string>();
  for (const leaving of placed) {
    const remaining = workers.filter(({ instanceId }) => instanceId !== leaving);
    // The record is updated after the node is removed, and ignores cordons.
    const recorded = placementAfterNodeRemoval('web', placement, remaining);
    for (const { instanceId: one } of workers)
      for (const { instanceId: other } of workers) {
        const isOpen = (id: string) => placed.includes(id) || ![one, other].includes(id);
        const open = remaining.filter(({ instanceId }) => isOpen(instanceId));
        for (const id of Object.values(placementAfterNodeRemoval('web', placement, open).nodes)) {
          substitutes.add(id);
          assert.ok(
            assignedAndStandbyNodeIds('web', placement, workers).includes(id),
            `${id} for ${leaving}`,
          );
          assert.ok(
            assignedAndStandbyNodeIds('web', recorded, remaining).includes(id),
            `${id} once ${leaving} is gone`,
          );
        }
      }
  }
  assert.ok(substitutes.size > 4);
  assert.ok(
    workers.some(
      ({ instanceId }) => !assignedAndStandbyNodeIds('web', placement, workers).includes(instanceId),
    ),
  );
});

test('a pod that is waiting for its credentials is reported as such', () => {
  const message =
    'MountVolume.SetUp failed for volume "credentials-65534" : hostPath type check failed: /var/lib/zonewright/credentials/web/0123456789ab/user-65534 is not a directory';
  const state = { waiting: { reason: 'ContainerCreating' } };
  const pod = { containerStatuses: [{ name: 'app', ready: false, restartCount: 0, state }] };
  const reason = whyPodIsNotReady(pod, [{ type: 'Warning', reason: 'FailedMount', message }]);
  assert.equal(reason, "its node waits for the service's credentials to be signed");
});

for (const [credentials, more, message] of [
  [[{}], {}, /service_credentials\[0\]\.name: \(missing\) — expected a name for these credentials/],
  [[{ name: 'web', mode: 'client' }], {}, /mode: "client" — expected no such key/],
  [[{ name: 'web', client_cert_mode: 'all' }], {}, /client_cert_mode: "all" — expected "client" or "server"/],
  [[{ name: 'a' }, { name: 'a' }], {}, /\[1\]\.name: "a" — expected a name that no other credential of/],
  [[{ name: 'a', extra_san: ['a_b'] }], {}, /extra_san\[0\]: "a_b" — expected a host name without "zone/],
  [
    [{ name: 'a', enable_client: false, enable_server: false }],
    {},
    /enable_server: false — expected true if enable_client is false/,
  ],
  [
    [{ name: 'a' }],
    { volumes: { '/srv/a': '/etc/credentials/x509' } },
    /volumes\.\/srv\/a: .* — expected another path: the service's credentials are mounted at \/etc\/credentials/,
  ],
] as const)
  test(`${JSON.stringify([credentials, more])} is refused`, () => {
    assert.throws(
      () => spec(credentials, more),
      (error) => error instanceof InvalidInput && (message.test(error.message) || assert.fail(error.message)),
    );
  });
