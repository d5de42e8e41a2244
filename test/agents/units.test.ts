/** Tests services that run as systemd units. Scripts stand in for `systemctl` and `ctr`, and record their calls. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as fc from 'fast-check';
import { podSchema, type Pod } from '../../agents/host/pods.ts';
import { SystemdServiceRunner } from '../../agents/presence/units.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { servicePodSettingsOf } from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { machineConfig, makeRoot } from './machine-fixture.ts';
import { seed as seedOfRun } from '../sampling.ts';
import { untilValue } from '../waiting.ts';

const TEMPLATE = join(import.meta.dirname, '../../examples/images/zone/units/hello@.service');
const PATH = process.env['PATH'];
const DROP_IN = 'run/systemd/system/web@7.service.d/zonewright.conf';

let root: ReturnType<typeof makeRoot>;
let units: SystemdServiceRunner;
let pods: Pod[];

beforeEach((context) => {
  root = makeRoot(machineConfig('worker'));
  if ('after' in context) context.after(() => root.remove());
  for (const folder of ['bin', 'run/netns', 'etc/systemd/system'])
    mkdirSync(join(root.root, folder), { recursive: true });
  for (const uid of ['one', 'two']) writeFileSync(join(root.root, 'run/netns', uid), '');
  // The template's program exists only in the image.
  const template = readFileSync(TEMPLATE, 'utf8').replace('=/bin/busybox', '=/bin/true');
  writeFileSync(join(root.root, 'etc/systemd/system/web@.service'), template);
  script('systemctl', `echo "$*" >> ${root.root}/asked`);
  // A pod whose sandbox container was replaced lists two. The first no longer has a network namespace.
  script(
    'ctr',
    `case "$*" in
*' ls '*) echo "$*" | sed 's/.*uid"=="\\([a-z]*\\)",.*/gone\\n\\1/' ;;
*) printf '{"Spec": {"linux": {"namespaces": [{"type": "pid"}, {"type": "network", "path": "/run/netns/%s"}]}}}' "$5" ;;
esac`,
  );
  process.env['PATH'] = `${root.root}/bin:${PATH}`;
  pods = [];
  units = agent();
});

const agent = () => new SystemdServiceRunner(root.files, 'i-1', () => units.reconcile(pods));
const script = (name: string, text: string) => {
  writeFileSync(join(root.root, 'bin', name), `#!/bin/sh\n${text}\n`);
  chmodSync(join(root.root, 'bin', name), 0o755);
};

/** Returns the pod of instance 7, built from the StatefulSet that a roll applies. */
function podOf(uid: string, more: object = {}): Pod {
  const service = {
    service_credentials: [{ name: 'web' }],
    secrets: [{ name: 'token', version: '0123456789ab' }],
    public_endpoints: [{ name: 'web', port: 80, scheme: 'http' }],
  };
  return podFor('web', parse(servicesSchema, { web: service }, 'services.yml')['web']!, uid, more);
}

function podFor(service: string, spec: ServiceSpec, uid: string, more: object = {}): Pod {
  const shape = servicePodSettingsOf(spec);
  const { template } = statefulSet({ service, generation: 2, version: 'v', first: 7, shape }).spec;
  const labels = { ...template.metadata.labels, 'apps.kubernetes.io/pod-index': '7' };
  const owner = { kind: 'StatefulSet', name: `${service}-g2`, controller: true };
  return podSchema.parse({
    metadata: {
      ...template.metadata,
      labels,
      namespace: 'default',
      name: `${service}-g2-7`,
      uid,
      resourceVersion: '1',
      ownerReferences: [owner],
      ...more,
    },
    spec: template.spec,
    status: { podIP: '10.64.3.5' },
  });
}

/** Reconciles the pods, and asserts that exactly these `systemctl` calls were made since the last check. */
async function assertSystemctlCalls(...wanted: string[]): Promise<void> {
  units.reconcile(pods);
  const path = join(root.root, 'asked');
  const lines = () => (existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []);
  await untilValue(lines, (calls) => calls.length >= wanted.length);
  await sleep(QUIET_MS);
  assert.deepEqual(lines(), wanted);
  writeFileSync(path, '');
}
/** How long to wait for unexpected extra calls. */
const QUIET_MS = 500;

const START = ['daemon-reload', 'start --no-block web@7.service'];

test('a unit runs in its placeholder pod’s network, with the environment and mounts that containers get', async () => {
  pods = [podOf('one')];
  await assertSystemctlCalls(...START);
  const text = readFileSync(join(root.root, DROP_IN), 'utf8');
  assert.match(text, /^NetworkNamespacePath=\/run\/netns\/one$/m);
  assert.match(text, /^Environment=ZONEWRIGHT_INSTANCE=7$/m);
  assert.match(text, /^Environment=ZONEWRIGHT_ADDRESS=10\.64\.3\.5$/m);
  const given = text.matchAll(/^BindReadOnlyPaths=(\S+)\/web\/\w+\/user-0:(\S+)$/gm);
  assert.deepEqual(
    [...given].map(([, from, to]) => [from, to]),
    [
      ['/var/lib/zonewright/credentials', '/etc/credentials'],
      ['/run/zonewright/secrets', '/run/secrets'],
    ],
  );
  assert.match(text, /^TemporaryFileSystem=\/run\/zonewright:ro \/var\/lib\/zonewright:ro/m);
  assert.match(text, /^InaccessiblePaths=.*-\/var\/lib\/kubelet/m);
  await assertSystemctlCalls();
  const paths = ['etc', 'run'].map((folder) => join(root.root, folder, 'systemd/system'));
  const env = { ...process.env, SYSTEMD_UNIT_PATH: `${paths.join(':')}:` };
  const verify = ['verify', '--man=no', 'web@7.service'];
  const { status, stderr } = spawnSync('systemd-analyze', verify, { env, encoding: 'utf8' });
  const complaints = stderr.split('\n').filter((line) => line.includes(root.root));
  assert.deepEqual([status, complaints], [0, []]);
});

test('a generated name or path is refused, or reaches the unit without anything that systemd would interpret', async () => {
  const seed = Number(seedOfRun);
  const letter = fc.constantFrom(...Array.from('aaaabbbb00--%$"\'\\ \n'));
  const word = fc.string({ unit: letter, minLength: 1, maxLength: 3 });
  const samples = await fc.sample(fc.tuple(word, word, fc.option(word, { freq: 2, nil: undefined })), {
    seed,
    numRuns: 300,
  });
  const accepted = new Map<string, ServiceSpec>();
  for (const [name, secret, file] of samples) {
    const secrets = [{ name: secret, version: '0123456789ab', path: file && `/srv/${file}` }];
    const text = JSON.stringify({ [name]: { health: { port: 80 }, secrets } });
    const spec = servicesSchema.safeParse(parseYaml(text, 'services.yml')).data?.[name];
    if (spec === undefined) continue;
    assert.equal(file, undefined, 'a unit cannot be given a secret at another path');
    accepted.set(name, spec);
  }
  assert.ok(accepted.size > 0);
  for (const [name, spec] of accepted) {
    writeFileSync(join(root.root, `etc/systemd/system/${name}@.service`), '');
    pods.push(podFor(name, spec, 'one'));
  }
  units.reconcile(pods);
  const started = () =>
    (existsSync(join(root.root, 'asked'))
      ? readFileSync(join(root.root, 'asked'), 'utf8').match(/^start /gm)
      : null
    )?.length;
  await untilValue(started, (count) => count === accepted.size);
  for (const name of accepted.keys()) {
    const text = readFileSync(join(root.root, DROP_IN.replace('web', name)), 'utf8');
    assert.ok(text.includes(`\nEnvironment=ZONEWRIGHT_SERVICE=${name}\n`));
    assert.match(text, /^BindReadOnlyPaths=\S+:\/run\/secrets$/m);
    assert.doesNotMatch(text, /[%$"'\\]/);
  }
});

test('a unit keeps running when the agent restarts, and stops when its pod is deleted', async () => {
  pods = [podOf('one')];
  await assertSystemctlCalls(...START);
  units = agent();
  await assertSystemctlCalls('start --no-block web@7.service');
  pods = [podOf('one', { deletionTimestamp: '2030-01-01T00:00:00Z' })];
  await assertSystemctlCalls('stop web@7.service', 'daemon-reload');
  assert.equal(existsSync(join(root.root, DROP_IN)), false);
  pods = [];
  await assertSystemctlCalls();
});

test('a unit is restarted when its pod is replaced', async () => {
  pods = [podOf('one')];
  await assertSystemctlCalls(...START);
  pods = [podOf('two')];
  await assertSystemctlCalls('stop web@7.service', ...START);
});

test('no unit is started if the image lacks the template or the pod is not a placeholder', async (context) => {
  const logged = context.mock.method(console, 'error', () => {});
  root.files.remove('/etc/systemd/system/web@.service');
  pods = [podOf('one')];
  await assertSystemctlCalls();
  assert.match(
    String(logged.mock.calls[0]?.arguments[0]),
    /cannot start web@7\.service: .* has no .*web@\.service/,
  );
  const { 'zonewright.dev/unit': _, ...labels } = podOf('one').metadata.labels;
  writeFileSync(join(root.root, 'etc/systemd/system/web@.service'), '');
  pods = [podOf('one', { labels })];
  await assertSystemctlCalls();
});
