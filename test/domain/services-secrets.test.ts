/** A service's `secrets`: validation, which version a plan uses, and where the secrets are mounted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { whyPodIsNotReady } from '../../domain/failures/pod.ts';
import { planApply } from '../../domain/plans/service/apply.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import { withOAuth2ClientVersions } from '../../domain/services/state/registrations.ts';
import { planRoll, formatRollPlan } from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import {
  secretNamesInKeys,
  withSecretVersion,
  resolveSecretVersions,
} from '../../domain/services/state/secret-versions.ts';
import { SECRETS_ANNOTATION, secretsAnnotationSchema } from '../../domain/services/spec/secrets.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { servicePodSettingsOf, serviceVersionOf } from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { someWorkers } from './workers.ts';
import { activeZone } from './zone-fixtures.ts';

const OLD = '0123456789ab';
const NEW = 'ba9876543210';
const KNOWN = { 'database-password': [OLD, NEW], token: [OLD] };

const read = (secrets: unknown, more: object = {}): ServicesSpec => {
  const containers = [{ name: 'app', image: 'app:1', port: 80, ...more }];
  return parse(servicesSchema, { web: { secrets, containers } }, 'services.yml');
};
const resolved = (secrets: unknown, more: object = {}) =>
  resolveSecretVersions(read(secrets, more), KNOWN, 'services.yml')['web']!;

test("a plan uses a secret's latest version unless the file names another", () => {
  const versions = (secrets: unknown) => resolved(secrets).secrets?.map(({ version }) => version);
  assert.deepEqual(versions(['database-password', 'token']), [NEW, OLD]);
  assert.deepEqual(versions([{ name: 'database-password', version: OLD }]), [OLD]);
  const again = parse(servicesSchema, { web: resolved(['token']) }, 'again')['web'];
  assert.deepEqual(again, resolved(['token']), 'parsing a resolved specification does not change it');
});

for (const [secrets, message] of [
  [
    ['databse-password'],
    /web\.secrets\[0\]: "databse-password" — expected a secret that exists; did you mean "database-password"\?/,
  ],
  [
    ['token', 'other'],
    /web\.secrets\[1\]: "other" — expected a secret that exists: "zonewright secret set other"/,
  ],
  [
    [{ name: 'token', version: NEW }],
    /web\.secrets\[0\]\.version: "ba98.*an existing version: 0123456789ab;/,
  ],
  [['constructor'], /web\.secrets\[0\]: "constructor" — expected a secret that exists/],
] as const)
  test(`${JSON.stringify(secrets)} is refused if the secret or version does not exist`, () => {
    assert.throws(() => resolved(secrets), refusal(message));
  });

for (const [secrets, more, message] of [
  [[{ nme: 'token' }], {}, /secrets\[0\]\.nme: "token" — expected no such key; did you mean "name"\?/],
  [['../token'], {}, /secrets\[0\]: "\.\.\/token" — expected the name of a secret/],
  [[{ name: 'token', mode: 400 }], {}, /mode: 400 — expected octal permissions in quotes/],
  [
    [{ name: 'token', mode: '0040' }],
    {},
    /mode: "0040" — expected octal permissions in quotes that let the owner read/,
  ],
  [['token', 'token'], {}, /secrets\[1\]: "token" — expected a name that no other/],
  [[{ name: 'token', path: 'etc/token' }], {}, /path: "etc\/token" — expected an absolute path/],
  [
    [{ name: 'token', path: '/run/secrets/token' }],
    {},
    /path: .* — expected another path: something else is/,
  ],
  [
    [{ name: 'token', path: '/data/token' }],
    { volumes: { '/srv/data': '/data' } },
    /secrets\[0\]\.path: "\/data\/token" — expected another path/,
  ],
  [
    ['token'],
    { volumes: { '/srv/a': '/run:rw' } },
    /volumes\.\/srv\/a: .* — expected another path: the service's/,
  ],
] as const)
  test(`${JSON.stringify([secrets, more])} is refused`, () => {
    assert.throws(() => read(secrets, more), refusal(message));
  });

test('a systemd unit service cannot set the path of a secret', () => {
  const unit = {
    public_endpoints: [{ name: 'web', port: 80 }],
    secrets: [{ name: 'token', path: '/srv/x' }],
  };
  assert.throws(
    () => parse(servicesSchema, { web: unit }, 'services.yml'),
    refusal(
      /web\.secrets\[0\]\.path: .* — expected no value: systemd units read their secrets from \/run\/secrets/,
    ),
  );
});

const refusal = (message: RegExp) => (error: unknown) =>
  error instanceof InvalidInput && (message.test(error.message) || assert.fail(error.message));

test("a secret's version or path changes the service's version; an empty list does not", () => {
  const versions = [
    undefined,
    ['database-password'],
    [{ name: 'database-password', version: OLD }],
    [{ name: 'database-password', path: '/etc/app/password' }],
  ].map((secrets) => serviceVersionOf(servicePodSettingsOf(resolved(secrets))));
  assert.equal(new Set(versions).size, 4);
  for (const none of [undefined, []]) assert.equal('secrets' in servicePodSettingsOf(resolved(none)), false);
});

test("secrets are mounted for the container's user, at the default path and at a custom one", () => {
  const shape = servicePodSettingsOf(
    resolved([{ name: 'token', path: '/etc/app/token', mode: '0440' }], { user: 1000 }),
  );
  const { metadata, spec } = statefulSet({ service: 'web', generation: 1, version: 'v', first: 1, shape })
    .spec.template;
  const { annotations = {} } = metadata as { annotations?: Record<string, string> };
  assert.deepEqual(secretsAnnotationSchema.parse(JSON.parse(annotations[SECRETS_ANNOTATION] ?? '')), {
    service: 'web',
    secrets: [{ name: 'token', version: OLD, mode: '0440' }],
    users: [1000],
  });
  assert.deepEqual(spec.containers[0]?.volumeMounts, [
    { name: 'secrets-1000', mountPath: '/run/secrets', readOnly: true },
    { name: 'secrets-1000', subPath: 'token', mountPath: '/etc/app/token', readOnly: true },
  ]);
  assert.match(
    JSON.stringify(spec.volumes),
    /"\/run\/zonewright\/secrets\/web\/[0-9a-f]{12}\/user-1000","type":"Dir/,
  );
});

const options = rollOptionsSchema.parse({});

test('a plan lists each secret with its version, and is refused if a version is unresolved', () => {
  const request = { zone: 'zone03', service: 'web', domain: 'zone03.example.com', workers: someWorkers(3) };
  const plan = (spec: ServicesSpec[string]) => planRoll({ ...request, spec, running: [], options });
  const text = formatRollPlan(plan(resolved(['token'])));
  assert.match(text, /^ {2}secret {5}token, version 0123456789ab, in \/run\/secrets\/token$/m);
  const unresolved = read(['token'])['web']!;
  assert.throws(
    () => plan(unresolved),
    refusal(/web\.secrets\[0\]\.version: \(missing\) — expected an explicit version/),
  );
});

test('a new version of a secret changes the plan and replaces the instances', () => {
  const zone = activeZone();
  const made = zone.made.filter(({ kind }) => kind !== 'node-admission');
  const zoneState = { ...zoneStateOf({ ...zone, made }, undefined), workers: someWorkers(1) };
  const before = resolved([{ name: 'database-password', version: OLD }]);
  const plan = (spec: ServicesSpec[string]) => {
    const runs = {
      generation: 1,
      version: serviceVersionOf(servicePodSettingsOf(before)),
      first: 1,
      count: 1,
    };
    const definition = {
      scheme: 'tcp' as const,
      publicNames: [],
      port: 80,
      containers: { app: 80 },
      drainSeconds: 30,
    };
    const recorded = {
      spec: before,
      version: runs.version,
      definition,
      generations: [runs],
      operation: '',
      at: '',
    };
    const known = { ...zoneState, recorded: { web: recorded } };
    return planApply({
      ground: known,
      services: { web: spec },
      running: known.recorded,
      options,
      prune: false,
    });
  };
  const same = plan(before);
  const changed = plan(resolved(['database-password']));
  assert.deepEqual([same.rolls.length, changed.rolls.length], [0, 1]);
  assert.notEqual(same.hash, changed.hash);
  assert.deepEqual(changed.changes['web'], [`secrets.database-password.version: "${OLD}" → "${NEW}"`]);
});

test('a secret keeps its last ten versions in order, and older ones that are in use', () => {
  const value = (n: number) => ({ version: String(n).padStart(12, '0'), setAt: '', setBy: '', sealed: '' });
  const inUse = new Set([value(2).version]);
  let stored = withSecretVersion(undefined, value(0), inUse);
  for (let n = 1; n < 15; n++) stored = withSecretVersion(stored, value(n), inUse);
  const kept = stored.values.map(({ version }) => Number(version));
  assert.deepEqual(kept, [2, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14]);
  assert.deepEqual(secretNamesInKeys(['secrets/a.json', 'secrets/b.c.json', 'secrets/.json']), ['a', 'b.c']);
});

test('a pod that is waiting for its secrets is reported as such', () => {
  const message =
    'hostPath type check failed: /run/zonewright/secrets/web/0123456789ab/user-1 is not a directory';
  const state = { waiting: { reason: 'ContainerCreating' } };
  const pod = { containerStatuses: [{ name: 'app', ready: false, restartCount: 0, state }] };
  const reason = whyPodIsNotReady(pod, [{ type: 'Warning', reason: 'FailedMount', message }]);
  assert.equal(reason, "its node waits for the service's secrets");
});

test('an OAuth 2 client is mounted as two secrets, whose version is unique to its registration', () => {
  const read = (clients: readonly object[], more = {}) => {
    const containers = [{ name: 'app', image: 'app:1', port: 80 }];
    return parse(servicesSchema, { web: { oauth2_clients: clients, containers, ...more } }, 'services.yml');
  };
  const at = '2030-01-31T12:00:00.000Z';
  const place = { ...zoneStateOf({ ...activeZone(), made: [] }, undefined), recordedAt: at };
  const versioned = (clients: readonly object[], from = place) =>
    withOAuth2ClientVersions(from, read(clients))['web'] ?? assert.fail();
  const shop = versioned([{ name: 'shop' }]);
  const version = shop.oauth2_clients?.[0]?.version ?? '';
  assert.deepEqual(
    servicePodSettingsOf(shop).secrets?.map((one) => [one.name, one.version]),
    [
      ['shop.client-id', version],
      ['shop.client-secret', version],
    ],
  );
  const registrationOf = (spec: ServiceSpec) => spec.oauth2_clients?.[0]?.version;
  const later = { ...place, recordedAt: '2030-02-01T12:00:00.000Z' };
  assert.equal(registrationOf(versioned([{ name: 'shop' }])), version);
  assert.notEqual(registrationOf(versioned([{ name: 'shop' }], later)), version, 'it was removed meanwhile');
  const recorded = { web: { spec: shop } as unknown as RecordedService };
  assert.equal(registrationOf(versioned([{ name: 'shop' }], { ...later, recorded })), version);
  assert.notEqual(
    registrationOf(versioned([{ name: 'shop', scope: 'openid' }], { ...place, recorded })),
    version,
  );
  for (const [clients, more, message] of [
    [[{ name: 'Shop' }], {}, /oauth2_clients\[0\]\.name: "Shop" — expected lower-case letters/],
    [[{ name: 'shop', redirect_uris: ['shop'] }], {}, /redirect_uris\[0\]: "shop" — expected a URL/],
    [
      [{ name: 'shop' }, { name: 'shop' }],
      {},
      /\[0\]\.name: "shop" — expected a name that no other OAuth 2\.0 client/,
    ],
    [
      [{ name: 'shop' }],
      { secrets: ['shop.client-id'] },
      /\[0\]\.name: "shop" — expected a name that no other/,
    ],
  ] as const)
    assert.throws(() => read(clients, more), message);
});
