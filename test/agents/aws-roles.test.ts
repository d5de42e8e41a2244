/** A director with `awsRoles`: the real API server calls the webhook, and the sandbox's STS accepts its tokens. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:https';
import { after, before, test } from 'node:test';
import { jsonWebKeyOf } from '../../activities/pki/issuer-keys-handler.ts';
import { awsRolePatch } from '../../agents/aws-roles/patch.ts';
import { startAwsRolesWebhook } from '../../agents/aws-roles/webhook.ts';
import { awsRolesWebhookFile } from '../../agents/configs/aws-roles.ts';
import { setUpTokenIssuer } from '../../clients/setup/token-issuer.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import { ISSUER_KEYS_KEY, tokenIssuerBucket } from '../../domain/aws/token-issuer.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { startCloud } from '../activities/emulator.ts';
import { createReaderRole, readWithDefaultCredentials } from '../activities/web-identity.ts';
import { ACCOUNT, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { until, deadlineMs } from '../waiting.ts';
import { openDirector, type Director } from './director-fixture.ts';
import { machineConfig } from './machine-fixture.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';

const PRIVATE_IP = '172.16.0.70';
const ROLE = `arn:aws:iam::${ACCOUNT}:role/reader`;
const FOLDER = '/var/run/secrets/eks.amazonaws.com/serviceaccount';
const REFUSAL = /would lack the AWS role of its service account/;
const config = machineConfigSchema.parse(machineConfig('director'));
const metadata = { name: 'shop', annotations: { 'eks.amazonaws.com/role-arn': ROLE } };
let director: Director;
let webhook: Server;

function kubectl(...args: string[]): string {
  const { status, text } = director.kubectlAs('/etc/kubernetes/bootstrap.kubeconfig', ...args);
  assert.equal(status, 0, text);
  return text;
}

/** Asynchronous, because the webhook runs in this process. */
async function apply(text: string, ...args: string[]) {
  writeFileSync(director.at('/object.yaml'), text);
  const kubeconfig = `--kubeconfig=${director.at('/etc/kubernetes/bootstrap.kubeconfig')}`;
  return JSON.parse(
    await runHostCommand(director.tools['kubectl'], [
      kubeconfig,
      'apply',
      '-ojson',
      '-f',
      director.at('/object.yaml'),
      ...args,
    ]),
  );
}

function admit(serviceAccountName: string, annotations = {}) {
  const containers = [{ name: 'app', image: 'app', env: [{ name: 'AWS_REGION', value: 'own' }] }];
  const spec = { serviceAccountName, containers, initContainers: [{ name: 'init', image: 'app' }] };
  return apply(
    JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pod', annotations }, spec }),
    '--dry-run=server',
  );
}

const envOf = (container) =>
  Object.fromEntries((container.env ?? []).map(({ name, value }) => [name, value]));
const tokenOf = ({ spec }) =>
  spec.volumes.find(({ name }) => name === 'aws-iam-token')?.projected.sources[0].serviceAccountToken;

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('pods get AWS roles from a real API server', { timeout: deadlineMs(280) }, () => {
    const inside = `ip link set lo up && ip addr add ${PRIVATE_IP}/32 dev lo && exec "$0" --test --test-force-exit "$1"`;
    const { status, stdout } = spawnSync(
      'unshare',
      ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename],
      {
        env: { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined },
        encoding: 'utf8',
      },
    );
    assert.equal(status, 0, stdout);
    assert.match(stdout, /pass 9/);
  });
} else {
  before(async () => {
    director = await openDirector(PRIVATE_IP, { hardened: true }, { awsRoles: {}, region: REGION });
    webhook = await startAwsRolesWebhook(director.machine.files, 'eu-west-1');
    await director.join();
    await apply(JSON.stringify({ apiVersion: 'v1', kind: 'ServiceAccount', metadata }));
    kubectl('create', 'serviceaccount', 'plain');
    await until('the API server to call the webhook', 10, async () => tokenOf(await admit('shop')));
  });
  after(() => director.stop());

  test('every container of an annotated service account gets the role once, and keeps its own settings', async () => {
    const pod = await admit('shop');
    const role = {
      AWS_ROLE_ARN: ROLE,
      AWS_WEB_IDENTITY_TOKEN_FILE: `${FOLDER}/token`,
      AWS_STS_REGIONAL_ENDPOINTS: 'regional',
    };
    assert.deepEqual(envOf(pod.spec.containers[0]), { ...role, AWS_REGION: 'own' });
    assert.deepEqual(envOf(pod.spec.initContainers[0]), {
      ...role,
      AWS_REGION: 'eu-west-1',
      AWS_DEFAULT_REGION: 'eu-west-1',
    });
    assert.deepEqual(pod.spec.containers[0].volumeMounts.at(-1), {
      name: 'aws-iam-token',
      mountPath: FOLDER,
      readOnly: true,
    });
    assert.deepEqual(tokenOf(pod), {
      path: 'token',
      audience: 'sts.amazonaws.com',
      expirationSeconds: 86_400,
    });
    assert.deepEqual(awsRolePatch(pod, { metadata }, 'eu-west-1'), []);
    assert.equal(tokenOf(await admit('plain')), undefined);
  });

  test('a container keeps a region that it gets from a ConfigMap or Secret', async () => {
    kubectl('create', 'configmap', 'region', '--from-literal=AWS_REGION=eu-north-1');
    kubectl('create', 'configmap', 'colour', '--from-literal=COLOUR=blue');
    kubectl('create', 'secret', 'generic', 'login', '--from-literal=DEFAULT_REGION=eu-north-1');
    const sources = {
      map: { configMapRef: { name: 'region' } },
      secret: { prefix: 'AWS_', secretRef: { name: 'login' } },
      renamed: { prefix: 'OLD_', configMapRef: { name: 'region' } },
      unrelated: { configMapRef: { name: 'colour' } },
      missing: { secretRef: { name: 'missing' } },
    };
    const containers = Object.entries(sources).map(([name, one]) => ({ name, image: 'app', envFrom: [one] }));
    const spec = { serviceAccountName: 'shop', containers };
    const pod = await apply(
      JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pod' }, spec }),
      '--dry-run=server',
    );
    assert.deepEqual(
      pod.spec.containers.map((one) => [one.name, envOf(one).AWS_REGION, envOf(one).AWS_ROLE_ARN]),
      [
        ['map', undefined, ROLE],
        ['secret', undefined, ROLE],
        ['renamed', 'eu-west-1', ROLE],
        ['unrelated', 'eu-west-1', ROLE],
        ['missing', 'eu-west-1', ROLE],
      ],
    );
  });

  test('a pod can skip containers and shorten its token', async () => {
    const pod = await admit('shop', {
      'eks.amazonaws.com/skip-containers': 'other, init',
      'eks.amazonaws.com/token-expiration': '5',
    });
    assert.deepEqual([envOf(pod.spec.initContainers[0]), tokenOf(pod).expirationSeconds], [{}, 600]);
  });

  test('an unmodified SDK reads from S3 with the token of the trusted service account only', async (t) => {
    const cloud = await startCloud();
    t.after(() => cloud.stop());
    const place = { bucket: config.bucket, region: REGION, accountId: ACCOUNT };
    await setUpTokenIssuer(cloud.clients, place);
    const keys = [
      jsonWebKeyOf(createPublicKey(director.machine.files.read('/etc/kubernetes/pki/service-account.pub')!)),
    ];
    assert.deepEqual(JSON.parse(kubectl('get', '--raw', '/openid/v1/jwks')), { keys });
    await writeObjectText(
      cloud.clients,
      tokenIssuerBucket(place.bucket),
      ISSUER_KEYS_KEY,
      JSON.stringify({ keys }),
    );
    const reader = await createReaderRole(cloud.clients, place, 'default', 'shop');
    const readAs = (name: string) => {
      writeFileSync(director.at('/token'), kubectl('create', 'token', name, '--audience=sts.amazonaws.com'));
      return readWithDefaultCredentials(cloud.aws, reader, director.at('/token'));
    };
    assert.equal(await readAs('shop'), reader.text);
    await assert.rejects(readAs('plain'), /Not authorized to perform sts:AssumeRoleWithWebIdentity/);
  });

  test('a pod is refused while the webhook cannot read its service account', async (t) => {
    const path = director.at('/etc/kubernetes/controller-manager.kubeconfig');
    renameSync(path, `${path}.away`);
    t.after(() => renameSync(`${path}.away`, path));
    await assert.rejects(admit('shop'), /Cannot find the AWS role of service account "shop"/);
  });

  test('while the agent is down, only the pods that need a role are refused', async () => {
    webhook.close().closeAllConnections();
    await assert.rejects(admit('shop'), REFUSAL);
    assert.equal(tokenOf(await admit('plain')), undefined);
    kubectl('create', 'serviceaccount', 'late');
    assert.equal(tokenOf(await admit('late')), undefined);
    kubectl('annotate', 'serviceaccount', 'late', `eks.amazonaws.com/role-arn=${ROLE}`);
    await assert.rejects(admit('late'), REFUSAL);
    kubectl('annotate', '--overwrite', 'serviceaccount', 'late', 'eks.amazonaws.com/role-arn=');
    assert.equal(tokenOf(await admit('late')), undefined);
    // The same name in another namespace has no role.
    kubectl('create', 'serviceaccount', 'shop', '-n', 'kube-system');
    const overrides = JSON.stringify({ spec: { serviceAccountName: 'shop' } });
    kubectl('run', 'other', '-n', 'kube-system', '--image=app', `--overrides=${overrides}`);
  });

  test('an API server that restarts without the agent admits the same pods', async () => {
    const old = director.running.get('kube-apiserver.service')!;
    old.kill('SIGKILL');
    await once(old, 'exit');
    await until('the API server to be ready', 90, async () => kubectl('get', '--raw', '/readyz'));
    await assert.rejects(admit('shop'), REFUSAL);
    assert.equal(tokenOf(await admit('plain')), undefined);
  });

  test('a Deployment gets its pod, with the role, once the agent is back', async (t) => {
    const labels = { app: 'shop' };
    const template = {
      metadata: { labels },
      spec: { serviceAccountName: 'shop', containers: [{ name: 'app', image: 'app' }] },
    };
    const spec = { selector: { matchLabels: labels }, template };
    await apply(
      JSON.stringify({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'shop' }, spec }),
    );
    await until('the refusal', 90, async () => REFUSAL.test(kubectl('get', 'replicasets', '-ojson')));
    const pods = () => JSON.parse(kubectl('get', 'pods', '-ojson')).items;
    assert.deepEqual(pods(), []);
    webhook = await startAwsRolesWebhook(director.machine.files, 'eu-west-1');
    t.after(() => webhook.close().closeAllConnections());
    await until('the pod', 60, async () => pods().length > 0);
    assert.equal(envOf(pods()[0].spec.containers[0]).AWS_ROLE_ARN, ROLE);
  });

  test('a director without awsRoles turns the webhook and the policy off', async () => {
    assert.equal((await apply(awsRolesWebhookFile(config).text)).items[0].webhooks, undefined);
    await until('the pod to be admitted', 10, async () => tokenOf(await admit('shop')) === undefined);
  });
}
