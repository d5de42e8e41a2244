/** What `docker_options` become in a pod, which are refused, and what happens to services of earlier releases. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { suite, test } from 'node:test';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import { servicePodSettingsOf, serviceVersionOf } from '../../domain/services/kubernetes/shape.ts';
import { formatServicesApplyPlan, planApply } from '../../domain/plans/service/apply.ts';
import {
  buildChangeRequest,
  planServiceChangeOrThrow,
  serviceChangeText,
} from '../../domain/plans/service/change.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { assertDockerOptionsTranslate } from '../../domain/services/spec/docker-options.ts';
import { translateDockerOptions } from '../../domain/services/spec/docker-options.ts';
import { REFUSALS, TRANSLATIONS } from '../../domain/services/spec/docker-translations.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { someWorkers } from './workers.ts';

type Options = string | string[] | undefined;
const written = (options: Options, container: object = {}, service: object = {}) => ({
  containers: [{ name: 'app', image: 'app:1', port: 8080, docker_options: options, ...container }],
  ...service,
});
const specOf = (...args: Parameters<typeof written>) =>
  servicesSchema.parse({ web: written(...args) })['web']!;
const versionOf = (...args: Parameters<typeof written>) =>
  serviceVersionOf(servicePodSettingsOf(specOf(...args)));

function templateOf(...args: Parameters<typeof written>) {
  const spec = specOf(...args);
  assert.deepEqual(translateDockerOptions(spec).refused, []);
  const shape = servicePodSettingsOf(spec);
  return statefulSet({ service: 'web', generation: 1, version: 'v', first: 1, shape }).spec.template;
}

suite('an option that has an attribute gives the same version as the attribute', () => {
  const environment = { A: 'b=c d' };
  const cases: readonly (readonly [Options, object])[] = [
    [`-e 'A=b=c d'`, { environment }],
    [`--env='A=b=c d'`, { environment }],
    [`-e A=first -deA='b=c d'`, { environment }],
    [['-e', 'A=b=c d'], { environment }],
    [[`--env 'A=b=c d'`], { environment }],
    ['-m 512m -c 512', { resources: { memory: '512Mi', cpu: '500m' } }],
    ['--memory=1.5GB', { resources: { memory: '1.5Gi' } }],
    ['-u 1000:1000', { user: 1000 }],
    ['-v /srv/a/:/a -v /srv/b:/b:ro', { volumes: { '/srv/a': '/a:rw', '/srv/b': '/b' } }],
    ['--mount type=bind,src=/srv/a,dst=/a,readonly', { volumes: { '/srv/a': '/a' } }],
    ['--rm -d --restart always --cap-drop ALL --security-opt no-new-privileges --privileged=false', {}],
    ['', {}],
  ];
  for (const [options, attributes] of cases)
    test(JSON.stringify(options), () => {
      templateOf(options);
      assert.equal(versionOf(options), versionOf(undefined, attributes));
    });
});

test('options without an attribute become fields of the container', () => {
  const { spec } = templateOf(
    `--entrypoint '/bin/$(run)' -w /app -it --pull always --read-only -u 1000:2000 --cpus 1.5 --memory-reservation 128m -m 1g
     --tmpfs /tmp --shm-size 1g --mount type=tmpfs,target=/cache,tmpfs-size=8m
     --health-interval 1m30s --health-retries 5 --health-cmd 'test -e /ok-$$'`,
  );
  assert.partialDeepStrictEqual(spec.containers[0], {
    command: ['/bin/$$(run)'],
    workingDir: '/app',
    stdin: true,
    tty: true,
    imagePullPolicy: 'Always',
    securityContext: {
      runAsUser: 1000,
      runAsGroup: 2000,
      readOnlyRootFilesystem: true,
      allowPrivilegeEscalation: false,
    },
    resources: { requests: { cpu: '0', memory: '128Mi' }, limits: { cpu: '1.5', memory: '1Gi' } },
  });
  assert.deepEqual(spec.containers[0]?.readinessProbe, {
    exec: { command: ['/bin/sh', '-c', 'test -e /ok-$$$$'] },
    periodSeconds: 90,
    timeoutSeconds: 2,
    failureThreshold: 5,
  });
  const mounted = spec.containers[0]?.volumeMounts.map(({ name, mountPath }) => [
    mountPath,
    spec.volumes.find((one) => one.name === name),
  ]);
  assert.partialDeepStrictEqual(mounted, [
    ['/cache', { emptyDir: { medium: 'Memory', sizeLimit: '8Mi' } }],
    ['/dev/shm', { emptyDir: { medium: 'Memory', sizeLimit: '1Gi' } }],
    ['/tmp', { emptyDir: { medium: 'Memory' } }],
  ]);
});

test('options that Kubernetes has per pod become fields of the pod', () => {
  const { metadata, spec } = templateOf(
    `-l tier=back --annotation 'note=any text' --group-add 3000 --stop-timeout 90 --add-host DB:192.0.2.1
     --dns 192.0.2.53 --dns-search example.com --dns-option ndots:1 --sysctl net.ipv4.tcp_syncookies=0 --cap-add NET_BIND_SERVICE`,
    {},
    { service_credentials: [{ name: 'web' }] },
  );
  assert.partialDeepStrictEqual(metadata, {
    labels: { tier: 'back', 'zonewright.dev/service': 'web' },
    annotations: { note: 'any text' },
  });
  assert.equal(Object.keys(metadata.annotations ?? {}).length, 2, 'the request for credentials is kept');
  assert.partialDeepStrictEqual(spec, {
    terminationGracePeriodSeconds: 90,
    hostAliases: [{ ip: '192.0.2.1', hostnames: ['db'] }],
    dnsPolicy: 'None',
    dnsConfig: {
      nameservers: ['192.0.2.53'],
      searches: ['example.com'],
      options: [{ name: 'ndots', value: '1' }],
    },
    securityContext: {
      runAsNonRoot: true,
      supplementalGroups: [3000],
      sysctls: [
        { name: 'net.ipv4.tcp_syncookies', value: '0' },
        { name: 'net.ipv4.ip_unprivileged_port_start', value: '0' },
      ],
    },
  });
});

suite('a refused option is named with its reason, and changes nothing', () => {
  const secrets = { secrets: ['key'] };
  const cases: readonly (readonly [option: string, reason: RegExp, container?: object, service?: object])[] =
    [
      ['--privileged', /control of its node/],
      ['--network host', /its own address/],
      ['--pid=host', /namespaces of their node/],
      ['--cap-add SYS_ADMIN', /without Linux capabilities/],
      ['--security-opt seccomp=unconfined', /default seccomp/],
      ['--sysctl kernel.msgmax=1', /lists as safe/],
      ['--blkio-weight 10', /no counterpart/],
      ['--constructor', /no counterpart/],
      ['-u 0', /never run as root/],
      ['-u 1000:root', /never run as root/],
      ['--group-add 0', /never run as root/],
      ['-u www-data', /expected a number/],
      ['-u 1000', /"user" already sets/, { user: 2000 }],
      ['-e ZONEWRIGHT_SERVICE=other', /prefix ZONEWRIGHT_ is reserved/],
      ['-e HOME', /NAME=value/],
      ['-e A=1', /"environment.A" already sets/, { environment: { A: '2' } }],
      ['-e A=\0', /NUL/],
      ['-v /etc/kubernetes:/k', /neither in nor above/],
      ['--mount type=bind,src=/,dst=/host', /absolute path/],
      ['-v /srv/../etc:/e', /without "\.\."/],
      ['-v data:/data', /no named or anonymous volumes/],
      ['-v /srv/a:/a:z', /only mount options/],
      ['-v /srv/b:/a', /something else is mounted/, { volumes: { '/srv/a': '/a' } }],
      ['-v /srv/a:/b', /already mounts this host path/, { volumes: { '/srv/a': '/a' } }],
      ['--tmpfs /run', /something else is mounted/, {}, secrets],
      ['--tmpfs /tmp:noexec', /no mount option "noexec"/],
      [
        '--mount type=bind,src=/srv/a,dst=/a,bind-propagation=shared',
        /no counterpart for "bind-propagation"/,
      ],
      ['-p 22:8080', /port 22 is that of ssh/],
      ['-p 9000:9000', /only the routed port 8080/],
      ['-p 127.0.0.1:9000:8080', /HOST_PORT:PORT/],
      ['-l zonewright.dev/service=other', /reserved/],
      ['--annotation container.apparmor.security.beta.kubernetes.io/app=unconfined', /reserved/],
      ['-m lots', /expected a size/],
      ['--cpus 0.5', /less than the CPU request/, { resources: { cpu: 1 } }],
      ['--memory-reservation 2g', /exceeds the memory limit/, { resources: { memory: '1Gi' } }],
      ['--health-cmd true', /"health" already sets/, {}, { health: { path: '/' } }],
      ['--health-retries 2', /needs --health-cmd/],
      ['--memory', /needs a value/],
      ['stray', /not an option/],
      [`-e 'A=1`, /unclosed quote/],
    ];
  for (const [option, reason, ...more] of cases)
    test(JSON.stringify(option), () => {
      const [refused, ...others] = translateDockerOptions(specOf(option, ...more)).refused;
      assert.deepEqual([refused?.option, others], [option, []]);
      assert.match(refused?.reason ?? '', reason);
      assert.equal(versionOf(option, ...more), versionOf(undefined, ...more));
    });

  test('the options around it are still translated', () => {
    assert.equal(versionOf('--new-switch -e A=1 --init -u 7'), versionOf('-e A=1 -u 7'));
  });
});

test('a refused option in a file is an error', () => {
  const check = (...args: Parameters<typeof written>) =>
    assertDockerOptionsTranslate({ web: written(...args) }, 'services.yml');
  check('--read-only', { user: 7 });
  const message =
    /services\.yml.*web\.containers\[0\]\.docker_options: "--privileged" .*control of its node.*"--init"/s;
  assert.throws(() => check('--privileged --read-only --init', { user: 7 }), message);
  assert.throws(() => check('--privileged --init'), message);
});

test('the manual lists every option that is translated, or refused with a reason of its own', () => {
  const page = readFileSync(new URL('../../docs/services/containers.md', import.meta.url), 'utf8');
  assert.deepEqual(
    [...TRANSLATIONS.keys(), ...REFUSALS.keys()].filter((name) => !new RegExp(`\`--${name}[\` ]`).test(page)),
    [],
  );
});

const ZONE: ZoneState = {
  zone: 'zone03',
  environment: 'example.com',
  domain: 'zone03.example.com',
  zoneCreatedAt: '2026-01-01T00:00:00Z',
  workers: someWorkers(3),
  publicPorts: [80, 443],
  recorded: {},
};
const options = rollOptionsSchema.parse({});
const plan = (ground: ZoneState, services: object) =>
  planApply({
    ground,
    services: servicesSchema.parse(services),
    running: ground.recorded,
    options,
    prune: false,
  });

/** The zone in which `web` is recorded, but its instances run as `running`. */
function zoneWith(web: object, running: object = web): ZoneState {
  const { next, definition, placement } = plan(ZONE, { web: running }).rolls[0] ?? assert.fail();
  const { web: spec } = servicesSchema.parse({ web });
  const entry = {
    spec,
    version: next.version,
    definition,
    placement,
    generations: [next],
    operation: '',
    at: '',
  };
  return { ...ZONE, recorded: { web: entry as never } };
}

suite('the rules of the zone apply to translated options', () => {
  test('a volume needs hostVolumes', () => {
    const web = written('-v /var/log/app:/logs');
    assert.throws(
      () => plan(ZONE, { web }),
      /containers\[0\]\.docker_options: "\/var\/log\/app".*"hostVolumes"/,
    );
    assert.throws(() => plan(ZONE, { web: written('-v /usr/bin:/host') }), /for ":rw"/);
    assert.equal(plan({ ...ZONE, hostVolumes: ['/var/log/app'] }, { web }).rolls.length, 1);
  });

  test('a published port must be free', () => {
    const web = written('-p 9000:8080');
    assert.equal(plan(ZONE, { web }).rolls[0]?.definition.workerPort, 9000);
    assert.throws(() => plan(ZONE, { web, other: written(undefined, { host_port: 9000 }) }), /9000/);
  });
});

suite('a stored service whose instances lack the effects of its options', () => {
  const endpoints = (type: string) => ({
    public_endpoints: [{ name: 'web', type, port: 8080, scheme: 'http' }],
  });
  const plain = written(undefined, {}, endpoints('dynamic'));
  const scaledText = (web: object, running: object): string => {
    const zone = zoneWith(web, running);
    return formatServicesApplyPlan(plan(zone, { web: { ...web, num_instances: 4 } }), zone);
  };
  for (const [what, web] of Object.entries({
    'a variable': written('-e A=1'),
    'a volume': written('-v /srv/a:/a'),
    'a static endpoint': written(undefined, {}, endpoints('static')),
  }))
    test(`gets ${what} with its next scale or restart, and both plans say so`, () => {
      assert.match(scaledText(web, plain), /^web: replace .*"docker_options".* apply as written/s);
      assert.doesNotMatch(scaledText(web, web), /replace|apply as written/);
      const zone = zoneWith(web, plain);
      const { spec } = zone.recorded['web']!;
      const restart = planServiceChangeOrThrow(
        buildChangeRequest(zone, { service: 'web', spec, options, restart: true }, zone.recorded['web']),
      );
      assert.match(serviceChangeText(restart, spec), /apply as written/);
    });

  test('gets a published port without a roll, and the plan shows it', () => {
    const web = written('-p 9000:8080');
    assert.match(scaledText(web, written(undefined)), /stay.*routing .*port 9000 of all worker nodes/s);
    assert.doesNotMatch(scaledText(web, web), /routing/);
  });

  test('is refused, instead of rolled, if the zone does not allow its volume', () => {
    assert.throws(() => scaledText(written('-v /var/log/app:/logs'), plain), /"hostVolumes"/);
  });
});

test('endpoints are static only if all published ones say so', () => {
  const endpoint = (name: string, type?: string) => ({ name, type, port: 8080, scheme: 'http' });
  const planned = (...all: object[]) =>
    plan(ZONE, { web: written(undefined, {}, { public_endpoints: all }) });
  const labelOf = (...all: object[]): unknown =>
    planned(...all).rolls[0]?.object.spec.template.metadata.labels['zonewright.dev/static'];
  const mixed = [endpoint('a', 'static'), endpoint('b')];
  assert.deepEqual(
    [labelOf(endpoint('a', 'static')), labelOf(endpoint('a', 'dynamic')), labelOf(...mixed)],
    ['true', undefined, undefined],
  );
  assert.match(planned(...mixed).notes['web']?.join() ?? '', /"type: static" has no effect unless all/);
});
