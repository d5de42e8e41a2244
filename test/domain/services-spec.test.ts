import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse as parseYaml } from 'yaml';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  servicePodSettingsOf,
  serviceVersionOf,
  serviceSpecWarnings,
} from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { claimConflictErrors } from '../../domain/services/spec/validation.ts';
import { splitShellWordsLeniently } from '../../domain/services/spec/shell-words.ts';
import { parseYaml as readYaml } from '../../domain/input/yaml.ts';

const root = join(import.meta.dirname, '../..');
const read = (yaml: string) => parse(servicesSchema, parseYaml(yaml), 'services.yml');

/** The two examples from the documentation that the format is based on. */
const STATIC = `
myservice:
  num_instances: 2
  service_credentials:
    - name: myservice
      enable_client: false
  public_endpoints:
    - name: myservice
      type: static
      port: 1234
`;
const CONTAINERS = `
myservice:
  containers:
    - name: myapp
      image: myapp:latest
      port: 1234
    - name: redis
      image: redis
      port: 6379
  public_endpoints:
    - name: myservice
      type: static
      port: 1234
      scheme: http
`;

test('omitted attributes get their documented defaults', () => {
  const { myservice } = read(STATIC);
  assert.deepEqual(myservice?.service_credentials, [
    {
      name: 'myservice',
      enable_client: false,
      client_cert_mode: 'client',
      enable_server: true,
      server_cert_mode: 'server',
      extra_san: [],
    },
  ]);
  const { web } = read(
    `{web: {monitoring_endpoints: [{port: 9100}], containers: [{name: a, image: a, port: 1}]}}`,
  );
  assert.equal(web?.num_instances, 'all');
  assert.equal(web?.scheduling_group, undefined);
  assert.deepEqual(web?.monitoring_endpoints, [{ port: 9100, scheme: 'https' }]);
  assert.deepEqual(web?.containers[0]?.volumes, {});
});

test('a service with every attribute is accepted, and parsing it again changes nothing', () => {
  const all = read(`
web:
  scheduling_group: frontends
  num_instances: 3
  service_credentials: [{name: web, enable_client: true, client_cert_mode: both, enable_server: false, server_cert_mode: client, extra_san: [www]}]
  monitoring_endpoints: [{job_name: web, type: dynamic, port: 9100, scheme: http}]
  public_endpoints: [{name: www, type: dynamic, port: 80, scheme: http}]
  containers:
    - {name: app, image: "registry.example.com:5000/team/app@sha256:${'a'.repeat(64)}", port: 80, host_port: 8080, args: "--name 'a b'", volumes: {/srv/data: /data}}
`);
  assert.deepEqual(parse(servicesSchema, all, 'again'), all);
  const shape = servicePodSettingsOf(all['web']!);
  assert.deepEqual([shape.args['app'], shape.port], [['--name', 'a b'], 80]);
});

test('each attribute that has no effect or a surprising one gets a note', () => {
  const { myservice } = read(STATIC);
  const notes = serviceSpecWarnings('myservice', myservice!);
  assert.equal(notes.length, 1);
  assert.match(notes.join('\n'), /"myservice" is not published: .* the zone file has no "https"/);
  const other = serviceSpecWarnings('myservice', read(CONTAINERS)['myservice']!).join('\n');
  assert.match(other, /image "redis" has neither tag nor digest/);
  assert.doesNotMatch(other, /myapp/);
});

const app = (more = '') => `containers: [{name: app, image: app:1, port: 80${more}}]`;

for (const [name, yaml, message] of [
  [
    'a misspelt attribute',
    'web: {num_instance: 2}',
    /web\.num_instance: 2 — expected no such key; did you mean "num_instances"\?/,
  ],
  [
    'a misspelt container attribute',
    `web: {${app(', imge: x')}}`,
    /containers\[0\]\.imge: "x" — expected no such key; did you mean "image"\?/,
  ],
  [
    'no instances',
    `web: {num_instances: 0, ${app()}}`,
    /web\.num_instances: 0 — expected "all" or a whole number from 1 to 500/,
  ],
  ['a fractional instance count', `web: {num_instances: 1.5, ${app()}}`, /num_instances: 1\.5/],
  [
    'a malformed image',
    'web: {containers: [{name: a, image: "App:1", port: 1}]}',
    /image: "App:1" — expected the name of a container image/,
  ],
  ['a malformed tag', 'web: {containers: [{name: a, image: "app:", port: 1}]}', /image: "app:"/],
  [
    'https without a certificate',
    `web: {public_endpoints: [{name: web, port: 80, scheme: https}], ${app()}}`,
    /scheme: "https" — expected "http", or "service_credentials" with a server certificate/,
  ],
  ['a name that is not a valid host name', `Web: {${app()}}`, /a key that is lower-case letters/],
  [
    'no port at all',
    'web: {containers: [{name: app, image: app}]}',
    /containers\[0\]\.port: \(missing\) — expected the port that the container listens on/,
  ],
  [
    'an endpoint on a port that no container has',
    `web: {public_endpoints: [{name: web, port: 81, scheme: http}], ${app()}}`,
    /public_endpoints\[0\]\.port: 81 — expected a port of its containers: 80/,
  ],
  [
    'neither containers nor a port',
    'web: {service_credentials: [{name: web}]}',
    /web\.public_endpoints: \(missing\) — expected an endpoint with the port of the systemd unit, or "containers"/,
  ],
  [
    "a health check on a port other than the unit's",
    'web: {public_endpoints: [{name: web, port: 80, scheme: http}], health: {port: 81}}',
    /health\.port: 81 — expected the port of its systemd unit: 80/,
  ],
  [
    'a health check on a port that no container has',
    `web: {health: {port: 81}, ${app()}}`,
    /health\.port: 81 — expected a port of its containers: 80/,
  ],
  [
    'two containers with the same port',
    'web: {containers: [{name: a, image: a, port: 1}, {name: b, image: b, port: 1}]}',
    /containers\[1\]\.port: 1 — expected a port that no other container has/,
  ],
  [
    'the same public name twice',
    `{a: {public_endpoints: [{name: x, port: 80, scheme: http}], ${app()}}, b: {public_endpoints: [{name: x, port: 80, scheme: http}], ${app()}}}`,
    /b\.public_endpoints\[0\]\.name: "x" — expected a name other than that of service "a"/,
  ],
  [
    'the same TCP port twice',
    `{a: {public_endpoints: [{name: a, port: 99, scheme: tcp}], containers: [{name: c, image: c, port: 99}]}, b: {public_endpoints: [{name: b, port: 99, scheme: tcp}], containers: [{name: c, image: c, port: 99}]}}`,
    /b\.public_endpoints\[0\]\.port: 99 — expected a port other than that of service "a"/,
  ],
  [
    'the name of another service as its public name',
    `{web: {public_endpoints: [{name: api, port: 80, scheme: http}], ${app()}}, api: {public_endpoints: [{name: backend, port: 80, scheme: http}], ${app()}}}`,
    /^.*\n {2}web\.public_endpoints\[0\]\.name: "api" — expected a name other than that of service "api"$/,
  ],
  [
    "a border's name as its public name",
    `web: {public_endpoints: [{name: border-0, port: 80, scheme: http}], ${app()}}`,
    /name: "border-0" — expected a name other than that of the zone’s borders/,
  ],
  ['a service named "border"', `border: {${app()}}`, /border: .* — expected a name other than/],
  [
    'a port that is reserved on borders',
    `web: {public_endpoints: [{name: web, port: 6443, scheme: tcp}], containers: [{name: c, image: c, port: 6443}]}`,
    /port: 6443 — expected a port other than that of the API server proxy/,
  ],
  [
    "the router's own port",
    `web: {public_endpoints: [{name: web, port: 80, scheme: tcp}], ${app()}}`,
    /port: 80 — expected a port other than the router’s HTTP port/,
  ],
  [
    'the same host_port twice',
    `{a: {${app(', host_port: 8125')}}, b: {${app(', host_port: 8125')}}}`,
    /b\.containers\[0\]\.host_port: 8125 — expected a port other than that of service "a"/,
  ],
  [
    "a host_port that is another service's TCP port",
    `{a: {public_endpoints: [{name: a, port: 5432, scheme: tcp}], containers: [{name: a, image: a, port: 5432}]}, b: {${app(', host_port: 5432')}}}`,
    /b\.containers\[0\]\.host_port: 5432 — expected a port other than that of service "a"/,
  ],
  [
    'a port that is reserved on worker nodes',
    `web: {${app(', host_port: 10250')}}`,
    /host_port: 10250 — expected a port other than that of the kubelet/,
  ],
  [
    'a host_port on a container that gets no traffic',
    'web: {containers: [{name: a, image: a, port: 1}, {name: b, image: b, port: 2, host_port: 2}]}',
    /containers\[1\]\.host_port: 2 — expected no value: only the container with the routed port 1 can have/,
  ],
  [
    'a volume claim template',
    `web: {volume_claim_templates: [], ${app()}}`,
    /volume_claim_templates: \[\] — expected no value: a roll replaces instances/,
  ],
  [
    'an autoscaler',
    `web: {autoscaler: {max: 9}, ${app()}}`,
    /autoscaler: .* — expected no value: a roll needs a fixed number of instances/,
  ],
  [
    "a volume that exposes the node's keys",
    `web: {${app(', volumes: {/etc/kubernetes: /k}')}}`,
    /volumes.*expected a key that is a host path that is neither in nor above \/dev, \/etc/,
  ],
  ['a volume path that escapes with ".."', `web: {${app(', volumes: {/srv/../etc: /k}')}}`, /volumes/],
  ['the root user', `web: {${app(', user: 0')}}`, /user: 0/],
  ['a volume above a protected path', `web: {${app(', volumes: {/var: /k}')}}`, /volumes/],
  [
    'min_available above num_instances',
    `web: {num_instances: 2, min_available: 3, ${app()}}`,
    /min_available: 3 — expected at most num_instances, 2/,
  ],
] as const) {
  test(`services.yml with ${name} is refused`, () => {
    assert.throws(
      () => read(yaml),
      (error) => error instanceof InvalidInput && (message.test(error.message) || assert.fail(error.message)),
    );
  });
}

test('the version changes only with attributes that affect the instances themselves', () => {
  const version = (yaml: string) => serviceVersionOf(servicePodSettingsOf(read(yaml)['web']!));
  const first = version(`web: {${app()}}`);
  assert.match(first, /^[0-9a-f]{12}$/);
  assert.equal(version(`web: {num_instances: 7, scheduling_group: g, drain_seconds: 1, ${app()}}`), first);
  for (const other of [`web: {${app(', args: [x]')}}`, `web: {health: {path: /}, ${app()}}`])
    assert.notEqual(version(other), first, other);
});

test('the group "all" is every worker', () => {
  assert.equal(read(`web: {scheduling_group: all, ${app()}}`)['web']?.scheduling_group, undefined);
});

test('arguments are split as a shell splits them', () => {
  assert.deepEqual(splitShellWordsLeniently(`a  'b c' "d \\" e"f \\g ''`), ['a', 'b c', 'd " ef', 'g', '']);
});

test('the example files are valid', async () => {
  const example = async (name: string) => {
    const text = await readFile(join(root, 'examples', name), 'utf8');
    return parse(servicesSchema, readYaml(text, name), name);
  };
  assert.equal((await example('services.yml'))['web']?.num_instances, 5);
  const files = await readdir(join(root, 'examples/services'));
  const all = await Promise.all(files.map((name) => example(`services/${name}`)));
  const services = { ...(await example('services.yml')), ...Object.assign({}, ...all) } as ServicesSpec;
  assert.deepEqual(claimConflictErrors(services), [], 'one zone can run them all');
  assert.deepEqual((await example('services/unit.yml'))['hello']?.containers, []);
});
