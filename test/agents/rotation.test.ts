/**
 * Rotates the CAs and the service account key of one director, with the real agent, the image's units, etcd and
 * Kubernetes, in a network namespace. The test plays the signer. The tests build on each other.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { after, before, test } from 'node:test';
import { clusterKeyMutations, clusterKeyQueries } from '../../activities/pki/cluster-mutations.ts';
import { encryptForMachine } from '../../activities/pki/seal-for-machine.ts';
import { generateKey, publicKeyPemOf } from '../../agents/host/key-pairs.ts';
import type { JoinDependencies } from '../../agents/join/machine.ts';
import { JoinReport } from '../../agents/join/report.ts';
import { applyOrder } from '../../agents/join/rotation.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { AUTHORITY_IDS } from '../../domain/pki/authorities.ts';
import { inActivity } from '../activities/run-handler.ts';
import { until, deadlineMs } from '../waiting.ts';
import { openDirector, type Director } from './director-fixture.ts';
import {
  DOMAIN,
  machineConfig,
  makeAuthorities,
  requestsIn,
  SERVICE_CIDR,
  signRequests,
  type Authorities,
} from './machine-fixture.ts';

const PRIVATE_IP = '172.16.0.70';
const PKI = '/etc/kubernetes/pki';
const TARGETS = ['kubernetes-ca', 'etcd-ca', 'front-proxy-ca', 'discovery-ca', 'service-account'];
const POD = { containers: [{ name: 'app', image: 'app:1' }] };
const OBJECTS = [
  { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'bare' }, spec: POD },
  {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'no-ca' },
    spec: { ...POD, automountServiceAccountToken: false },
  },
  {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'app' },
    // Without nodes no pod becomes ready, so a rolling update would not end.
    spec: {
      strategy: { type: 'Recreate' },
      selector: { matchLabels: { app: 'a' } },
      template: { metadata: { labels: { app: 'a' } }, spec: POD },
    },
  },
  {
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'kubernetes.io/service-account-token',
    metadata: { name: 'token', annotations: { 'kubernetes.io/service-account.name': 'default' } },
  },
];

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('a director rotates its CAs, with real etcd and Kubernetes', { timeout: deadlineMs(500) }, () => {
    const inside = `ip link set lo up && ip addr add ${PRIVATE_IP}/32 dev lo && exec "$0" --test --test-force-exit "$1"`;
    const env = { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined };
    const command = ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename];
    const { status, stdout } = spawnSync('unshare', command, { env, encoding: 'utf8' });
    assert.equal(status, 0, stdout);
    assert.match(stdout, /pass 4/);
  });
} else {
  insideNamespace();
}

interface Keys {
  readonly authorities: Authorities;
  readonly serviceAccount: string;
}

function insideNamespace(): void {
  let director: Director;
  let old: Keys;
  let next: Keys;
  let oldToken: string;

  const access = () => ({
    server: 'https://127.0.0.1:6443',
    caFile: director.at(`${PKI}/ca.crt`),
    certFile: director.at(`${PKI}/bootstrap-admin.crt`),
    keyFile: director.at(`${PKI}/bootstrap-admin.key`),
  });
  const mutations = () => clusterKeyMutations(access());
  const waitFor = (what: string, activity: () => Promise<void>) =>
    until(what, 90, () => inActivity(activity).then(() => true), 1_000);
  function kubectl(...args: string[]): string {
    const { status, text } = director.kubectlAs('/etc/kubernetes/bootstrap.kubeconfig', ...args);
    assert.equal(status, 0, text);
    return text;
  }
  const secretToken = () => atob(kubectl('get', 'secret', 'token', '-o', 'jsonpath={.data.token}'));
  function isAccepted(...credentials: string[]): boolean {
    const { server, caFile } = access();
    const options = [`--server=${server}`, `--certificate-authority=${caFile}`, ...credentials];
    const { status, text } = director.kubectlAs('/empty', ...options, 'auth', 'whoami');
    if (status !== 0) assert.match(text, /Unauthorized/);
    return status === 0;
  }
  const acceptsOld = () => [
    isAccepted(`--client-certificate=${director.at('/old.crt')}`, `--client-key=${access().keyFile}`),
    isAccepted(`--token=${oldToken}`),
  ];

  /** The fixture starts a unit again when it ends. Clients stop before their servers, as under systemd. */
  async function restart(units: readonly string[]): Promise<void> {
    for (const child of units.toReversed().flatMap((unit) => director.running.get(unit) ?? [])) {
      child.kill('SIGKILL');
      if (child.exitCode === null) await once(child, 'exit');
    }
  }

  /** @param trusted the keys that are accepted; the first signs */
  async function runPhase(step: string, ...trusted: readonly [Keys, ...Keys[]]): Promise<void> {
    const { store, facts, machine } = director;
    const [active] = trusted;
    const signed = signRequests(requestsIn(store), active.authorities, 'director', facts);
    const bundles = AUTHORITY_IDS.map((id) => [
      id,
      trusted.map(({ authorities }) => authorities[id].certificatePem).join(''),
    ]);
    const profiles = certificateProfiles({
      ...facts,
      domain: DOMAIN,
      role: 'director',
      slot: 0,
      serviceCidr: SERVICE_CIDR,
    });
    const config = machineConfigSchema.parse(machineConfig('director', PRIVATE_IP));
    const agent = {
      files: machine.files,
      systemd: { restart, stop: async (_units: readonly string[]) => undefined },
      report: new JoinReport('boot-1'),
    };
    await applyOrder(
      agent as JoinDependencies,
      { config, store, profiles },
      {
        ...signed,
        authorities: Object.fromEntries(bundles) as typeof signed.authorities,
        serviceAccountKey: encryptForMachine(
          requestsIn(store).get('apiserver') ?? '',
          'service-account',
          active.serviceAccount,
        ),
        serviceAccountPublicKeys: trusted
          .map(({ serviceAccount }) => publicKeyPemOf(serviceAccount))
          .join(''),
        rotation: { step, targets: TARGETS, newKeys: false },
      },
    );
    await until('the API server', 90, async () => kubectl('get', '--raw', '/readyz') === 'ok', 2_000);
    await director.join();
  }

  before(async () => {
    director = await openDirector(PRIVATE_IP);
    await director.join();
    const { files } = director.machine;
    old = {
      authorities: director.authorities,
      serviceAccount: files.read(`${PKI}/service-account.key`) ?? '',
    };
    next = { authorities: await makeAuthorities(), serviceAccount: await generateKey() };
    files.write({ path: '/empty', text: '' });
    files.write({ path: '/old.crt', text: files.read(`${PKI}/bootstrap-admin.crt`) ?? '' });
    files.write({
      path: '/objects.json',
      text: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: OBJECTS }),
    });
    await until(
      'the default service account',
      60,
      async () => kubectl('get', 'serviceaccount', 'default'),
      2_000,
    );
    kubectl('apply', '-f', director.at('/objects.json'));
    oldToken = await until('a token', 30, async () => secretToken() || undefined);
  });
  after(() => director.stop());

  test('after "trust", every namespace gets the new CA', async () => {
    await runPhase('trust', old, next);
    await waitFor('the new CA', () => clusterKeyQueries(access())['pki.published']({}));
    assert.ok(
      kubectl('get', 'configmap', 'kube-root-ca.crt', '-o', 'jsonpath={.data.ca\\.crt}').includes(
        next.authorities.kubernetes.certificatePem,
      ),
    );
  });

  test('workloads that mount the CA are restarted once, and a pod without a workload is named', async () => {
    const input = { rotation: 'r', createdBefore: new Date(Date.now() + 3_600_000).toISOString() };
    const restartPods = () => mutations()['pki.restartPods'](input);
    await assert.rejects(inActivity(restartPods), {
      type: 'NotYet',
      message: /restarts default\/bare: delete them/,
    });
    await inActivity(() => mutations()['pki.restartPods']({ ...input, wait: false }));
    kubectl('delete', 'pod', 'bare');
    await waitFor('the old pods to end', restartPods);
    assert.equal(kubectl('get', 'deployment', 'app', '-o', 'jsonpath={.metadata.generation}'), '2');
  });

  test('after "use", old credentials still work, and a Secret gets a new token', async () => {
    await runPhase('use', next, old);
    assert.deepEqual(acceptsOld(), [true, true]);
    await waitFor('a new token', () => mutations()['pki.reissueTokens']({ rotation: 'r' }));
    assert.notEqual(secretToken(), oldToken);
  });

  test('after "drop", old credentials are refused, also by aggregated API servers', async () => {
    await runPhase('drop', next);
    assert.deepEqual(acceptsOld(), [false, false]);
    assert.ok(isAccepted(`--token=${secretToken()}`));
    const name = ['-n', 'kube-system', 'configmap', 'extension-apiserver-authentication'];
    const clientCas = () => kubectl('get', ...name, '-o', 'jsonpath={.data}').match(/BEGIN CERT/g)?.length;
    assert.equal(clientCas(), 4);
    await inActivity(() => mutations()['pki.resetClientCas']({}));
    await until('only the new CAs', 30, async () => clientCas() === 2);
  });
}
