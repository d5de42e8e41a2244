/**
 * Tests a director's join with the image's units. Real etcd, API server, controller-manager and scheduler run in their
 * own network namespace, with the certificates and flags that machines get.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ensureKey, createSigningRequest } from '../../agents/host/key-pairs.ts';
import { joinPhaseReportSchema } from '../../domain/machine-config.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { openDirector, type Director } from './director-fixture.ts';
import { DOMAIN, nodeFacts, requestsIn, SERVICE_CIDR, signRequests } from './machine-fixture.ts';
import { extraApiServerFlagNames } from '../../domain/zone/spec/component-settings.ts';
import { untilValue, deadlineMs } from '../waiting.ts';

const PRIVATE_IP = '172.16.0.70';

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('a director joins with real etcd and Kubernetes', { timeout: deadlineMs(300) }, () => {
    const inside = `ip link set lo up && ip addr add ${PRIVATE_IP}/32 dev lo && exec "$0" --test "$1"`;
    const { status, stdout } = spawnSync(
      'unshare',
      ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename],
      {
        env: { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined },
        encoding: 'utf8',
      },
    );
    assert.equal(status, 0, stdout);
    assert.match(stdout, /pass 11/);
  });
} else {
  insideNamespace();
}

function insideNamespace(): void {
  let director: Director;
  const at = (path: string): string => director.at(path);
  const kubectlAs: Director['kubectlAs'] = (...args) => director.kubectlAs(...args);
  before(async () => {
    director = await openDirector(PRIVATE_IP, {
      apiServer: {
        'default-not-ready-toleration-seconds': 123,
        // The tests below show that the unit's own plugins stay on.
        'enable-admission-plugins': ['ExtendedResourceToleration'],
        'watch-cache-sizes': 'limitranges#0',
      },
    });
  });
  after(() => director.stop());

  test('the director becomes ready and reports it', { timeout: deadlineMs(120) }, async () => {
    const { store } = director;
    await director.join();
    const report = joinPhaseReportSchema.parse(JSON.parse(store.objects.get(store.keys.phase) ?? ''));
    assert.equal(report.phase, 'ready');
    assert.match(store.objects.get(store.keys.serviceAccountPublicKey) ?? '', /BEGIN PUBLIC KEY/);
    assert.ok(![...store.objects.values()].some((text) => text.includes('PRIVATE KEY')));
    const address = ['-n', 'kube-system', '-o', 'jsonpath={.spec.clusterIP}'];
    const dns = kubectlAs('/etc/kubernetes/bootstrap.kubeconfig', 'get', 'service', 'kube-dns', ...address);
    assert.equal(dns.text, '10.96.0.10');
  });

  test(
    'the controller-manager and scheduler acquire their leases, and controllers run',
    { timeout: deadlineMs(60) },
    async () => {
      const waitForOutput = async (...args: string[]): Promise<string> => {
        for (let left = 40; ; left--) {
          const { status, text } = kubectlAs('/etc/kubernetes/bootstrap.kubeconfig', ...args);
          if ((status === 0 && text !== '') || left === 0) return text;
          await sleep(500);
        }
      };
      const holder = ['-n', 'kube-system', '-o', 'jsonpath={.spec.holderIdentity}'];
      assert.match(await waitForOutput('get', 'lease', 'kube-controller-manager', ...holder), /_/);
      assert.match(await waitForOutput('get', 'lease', 'kube-scheduler', ...holder), /_/);
      // A controller creates the service account. Its token is signed with the key that the director generated.
      assert.match(await waitForOutput('get', 'serviceaccount', 'default', '-o', 'name'), /default/);
      assert.match(await waitForOutput('create', 'token', 'default'), /^ey/);
      assert.match(await waitForOutput('get', 'configmap', 'kube-root-ca.crt', '-o', 'name'), /kube-root-ca/);
    },
  );

  test('the API server applies extra flags, and has every flag that a zone file may set', () => {
    const containers = [{ ...container, resources: { limits: { 'example.com/gpu': 1 } } }];
    const pod = ['run', 'test', '--image=test', `--overrides=${JSON.stringify({ spec: { containers } })}`];
    const { text } = kubectlAs(
      '/etc/kubernetes/bootstrap.kubeconfig',
      ...pod,
      '--dry-run=server',
      '-o=jsonpath={.spec.tolerations}',
    );
    assert.match(text, /"tolerationSeconds":123/);
    assert.match(text, /"key":"example.com\/gpu"/);
    const help = spawnSync(director.tools['kube-apiserver'] ?? '', ['--help'], { encoding: 'utf8' }).stdout;
    assert.deepEqual(
      extraApiServerFlagNames().filter((name) => !help.includes(` --${name} `)),
      [],
    );
  });

  /** Writes a kubeconfig that uses another machine's certificate. */
  async function kubeconfigOf(role: 'worker' | 'border', id: string): Promise<string> {
    const otherFacts = nodeFacts('172.16.0.90');
    const [profile] = certificateProfiles({
      domain: DOMAIN,
      role,
      slot: 0,
      instanceId: otherFacts.instanceId,
      privateIp: otherFacts.privateIp,
      serviceCidr: SERVICE_CIDR,
    }).filter((each) => each.id === id);
    assert.ok(profile);
    const key = await ensureKey(director.machine.files, profile.path, profile.owner);
    const { certificates } = signRequests(
      new Map([[id, createSigningRequest(key, id)]]),
      director.authorities,
      role,
      otherFacts,
    );
    director.machine.files.write({ path: `${profile.path}.crt`, text: certificates[id] ?? '' });
    const path = `/etc/kubernetes/${id}.kubeconfig`;
    const text = readFileSync(at('/etc/kubernetes/bootstrap.kubeconfig'), 'utf8')
      .replaceAll(at('/etc/kubernetes/pki/bootstrap-admin'), at(profile.path))
      .replace('https://127.0.0.1:6443', `https://${PRIVATE_IP}:6443`);
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
    return path;
  }

  test('the Temporal worker’s certificate has full access through the director’s address', async () => {
    const operator = await kubeconfigOf('border', 'operator');
    assert.equal(kubectlAs(operator, 'auth', 'can-i', '*', '*').text.trim(), 'yes');
  });

  test('a kubelet’s certificate is restricted to its own node', async () => {
    const kubelet = await kubeconfigOf('worker', 'kubelet-client');
    const node = (name: string) => JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata: { name } });
    const create = (name: string) => {
      const path = join(director.machine.root, `${name}.json`);
      writeFileSync(path, node(name));
      return kubectlAs(kubelet, 'create', '-f', path);
    };
    assert.equal(create('i-0123456789abcdef0.worker.zone.local').status, 0);
    assert.match(create('i-0123456789abcdef1.worker.zone.local').text, /is not allowed to modify node/);
    assert.match(kubectlAs(kubelet, 'get', 'secrets', '-A').text, /forbidden/i);
    assert.match(
      kubectlAs(
        kubelet,
        'label',
        'node',
        'i-0123456789abcdef0.worker.zone.local',
        'node-role.kubernetes.io/worker=',
      ).text,
      /not allowed to (modify|set)/,
    );
  });

  test('the edit role can neither become root on a node nor change system workloads', async () => {
    const as = (group: string, ...args: string[]) => {
      const identity = ['--as=alice', '--as-group=system:authenticated', `--as-group=${group}`];
      return kubectlAs('/etc/kubernetes/bootstrap.kubeconfig', ...identity, ...args);
    };
    /** @returns kubectl's output line for each item */
    const create = (group: string, items: readonly object[], ...args: string[]) => {
      const path = join(director.machine.root, 'workloads.json');
      writeFileSync(path, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
      return as(group, 'create', '-f', path, ...args)
        .text.trim()
        .split('\n');
    };
    for (const { what, spec } of PRIVILEGED_SPECS) {
      const refused = create('zonewright:edit', workloads(spec), '--dry-run=server');
      assert.equal(refused.length, workloads(spec).length, refused.join('\n'));
      for (const line of refused) assert.match(line, /only cluster-admin users can (start|add)/, what);
      for (const group of ['zonewright:cluster-admin', 'zonewright:operators'])
        for (const line of create(group, workloads(spec), '--dry-run=server'))
          assert.match(line, /created/, what);
    }
    for (const line of create('zonewright:edit', workloads({}), '--dry-run=server'))
      assert.match(line, /created/);
    assert.match(
      as('zonewright:edit', '-n', 'kube-system', 'create', 'token', 'coredns').text,
      /change objects or exec into pods in system namespaces/,
    );
    assert.match(
      as('zonewright:edit', '-n', 'kube-system', 'delete', 'daemonset', 'coredns').text,
      /change objects or exec into pods in system namespaces/,
    );
    const taken = { ports: [{ port: 6443 }], externalIPs: ['192.0.2.1'] };
    const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'taken', namespace: 'default' } };
    const refused = create('zonewright:edit', [{ ...service, spec: taken }], '--dry-run=server');
    assert.match(String(refused), /Use of external IPs is denied/);
    assert.equal(as('zonewright:edit', 'auth', 'can-i', 'impersonate', 'serviceaccounts').text.trim(), 'no');
    assert.equal(as('zonewright:edit', 'auth', 'can-i', 'list', 'pods', '-A').text.trim(), 'yes');
    // Controllers can still create the privileged pods of workloads that the zone's Temporal worker applies.
    const sets = workloads({ volumes: [{ name: 'data', hostPath: { path: '/data' } }] }).filter(
      ({ kind }) => kind === 'StatefulSet',
    );
    assert.match(String(create('zonewright:operators', sets)), /created/);
    const pods = ['get', 'pods', '-l', 'app=test', '-o', 'name'];
    await untilValue(() => as('zonewright:view', ...pods).text.includes('pod/test-'), Boolean, 120, 500);
  });

  test('a service account can install node agents only if it is cluster-admin in the whole cluster', () => {
    const kubectl = (...args: string[]) => kubectlAs('/etc/kubernetes/bootstrap.kubeconfig', ...args).text;
    const agents = workloads({ hostPID: true }).filter(({ kind }) => kind === 'DaemonSet');
    writeFileSync(at('/agent.json'), JSON.stringify(agents[0]));
    for (const [name, binding, role, answer] of [
      ['argo', 'clusterrolebinding', 'cluster-admin', /created/],
      ['tenant', 'rolebinding', 'cluster-admin', /only cluster-admin users/],
      ['deployer', 'clusterrolebinding', 'zonewright:edit', /only cluster-admin users/],
    ] as const) {
      kubectl('create', binding, name, `--clusterrole=${role}`, `--serviceaccount=default:${name}`);
      const as = `--as=system:serviceaccount:default:${name}`;
      assert.match(kubectl(as, 'create', '--dry-run=server', '-f', at('/agent.json')), answer, name);
    }
  });

  test('the API server and etcd reject unauthenticated clients', () => {
    const curl = (...args: string[]) =>
      spawnSync('curl', ['-s', '--max-time', '5', ...args], { encoding: 'utf8' });
    const ca = at('/etc/kubernetes/pki/ca.crt');
    assert.match(curl('--cacert', ca, 'https://127.0.0.1:6443/api/v1/secrets').stdout, /forbidden/i);
    assert.notEqual(
      curl('--cacert', at('/etc/etcd/pki/ca.crt'), `https://${PRIVATE_IP}:2379/version`).status,
      0,
    );
  });

  test('the discovery etcd requires a user, and the machine’s server certificate is not one', () => {
    for (const state of ['new', 'existing']) {
      const env = { ...process.env, ZW_DISCOVERY_INITIAL_STATE: state };
      const { status, stderr } = spawnSync(director.scriptHere('enable-discovery-users'), {
        encoding: 'utf8',
        env,
      });
      assert.deepEqual([state, status, stderr], [state, 0, '']);
    }
    const pair = at('/etc/zonewright/pki/discovery-server');
    const files = [`--cacert=${at('/etc/zonewright/pki/discovery-ca.crt')}`, `--cert=${pair}.crt`];
    const etcdctl = (...args: string[]) =>
      spawnSync(
        director.tools['etcdctl'] ?? '',
        [`--endpoints=https://${PRIVATE_IP}:2389`, ...files, `--key=${pair}.key`, ...args],
        { encoding: 'utf8' },
      ).stderr;
    for (const command of [
      ['get', '/x'],
      ['put', '/services/web/scheme', 'http'],
      ['user', 'list'],
      ['auth', 'disable'],
    ])
      assert.match(etcdctl(...command), /permission denied|user name not found/, command.join(' '));
  });

  test('openssl verifies every served certificate', () => {
    const names = [
      [`${PRIVATE_IP}:6443`, '/etc/kubernetes/pki/ca.crt', 'kubernetes.default.svc'],
      [`${PRIVATE_IP}:2379`, '/etc/etcd/pki/ca.crt', 'i-0123456789abcdef0.director.zone.local'],
      [`${PRIVATE_IP}:2389`, '/etc/zonewright/pki/discovery-ca.crt', 'localhost'],
    ] as const;
    for (const [address, ca, name] of names) {
      const { stderr } = spawnSync(
        'openssl',
        ['s_client', '-connect', address, '-CAfile', at(ca), '-verify_hostname', name, '-brief'],
        { input: '', encoding: 'utf8' },
      );
      assert.match(stderr, /Verification: OK/);
      assert.match(stderr, new RegExp(`Verified peername: ${name}`));
    }
  });

  test(
    'certificates are renewed before they expire, without any restart',
    { timeout: deadlineMs(180) },
    async () => {
      const { facts, running, store } = director;
      const lifeMs = 90_000;
      const ageMs = 61_000;
      const issuedAt = new Date(Date.now() - ageMs);
      const days = lifeMs / 86_400_000;
      const aged = signRequests(
        requestsIn(store),
        director.authorities,
        'director',
        facts,
        issuedAt,
        days,
      ).certificates;
      const profiles = certificateProfiles({
        domain: DOMAIN,
        role: 'director',
        slot: 0,
        instanceId: facts.instanceId,
        privateIp: PRIVATE_IP,
        serviceCidr: SERVICE_CIDR,
      });
      const kept = profiles.filter(({ neededUntil }) => neededUntil === undefined);
      const serve = (port: number) =>
        spawnSync('openssl', ['s_client', '-connect', `${PRIVATE_IP}:${port}`], {
          input: '',
          encoding: 'utf8',
        });
      const served = (port: number, id: string) =>
        serve(port).stdout.includes(
          (machineText(id) ?? 'nothing').trim().split('\n').slice(1, -1).join('\n'),
        );
      const machineText = (id: string) =>
        director.machine.files.read(`${profiles.find((one) => one.id === id)?.path}.crt`);
      const waitUntilServed = async () => {
        for (const [port, id] of [
          [6443, 'apiserver'],
          [2379, 'etcd-server'],
          [2389, 'discovery-server'],
        ] as const)
          await untilValue(() => served(port, id), Boolean, 120, 500);
      };
      for (const { id, path, owner } of kept)
        director.machine.files.write({ path: `${path}.crt`, text: aged[id] ?? '', owner });
      await waitUntilServed();
      const before = new Map([...running].map(([unit, { pid }]) => [unit, pid]));
      await director.join();
      for (const { id } of kept) assert.notEqual(machineText(id), aged[id], id);
      await waitUntilServed();
      // Wait until the old certificates expire, so that any process still using one is rejected.
      await sleep(Math.max(0, issuedAt.getTime() + lifeMs + 2_000 - Date.now()));
      const operator = await kubeconfigOf('border', 'operator');
      assert.equal(kubectlAs(operator, 'create', 'configmap', 'after', '-n', 'default').status, 0);
      assert.equal(kubectlAs(operator, 'get', '--raw', '/readyz').text, 'ok');
      const getLeaseRenewTime = [
        '-n',
        'kube-system',
        'get',
        'lease',
        'kube-controller-manager',
        '-o',
        'jsonpath={.spec.renewTime}',
      ];
      const renewed = kubectlAs(operator, ...getLeaseRenewTime).text;
      await untilValue(() => kubectlAs(operator, ...getLeaseRenewTime).text !== renewed, Boolean, 120, 1_000);
      assert.deepEqual(new Map([...running].map(([unit, { pid }]) => [unit, pid])), before);
    },
  );
}

const container = { name: 'test', image: 'test' };
const PRIVILEGED_SPECS = [
  { what: 'host PID namespace', spec: { hostPID: true } },
  { what: 'host IPC namespace', spec: { hostIPC: true } },
  { what: 'host network', spec: { hostNetwork: true } },
  { what: 'hostPath volume', spec: { volumes: [{ name: 'root', hostPath: { path: '/' } }] } },
  {
    what: 'host port',
    spec: { containers: [{ ...container, ports: [{ containerPort: 80, hostPort: 6443 }] }] },
  },
  {
    what: 'privileged container',
    spec: { containers: [{ ...container, securityContext: { privileged: true } }] },
  },
  {
    what: 'privileged init container',
    spec: { initContainers: [{ ...container, name: 'first', securityContext: { privileged: true } }] },
  },
  {
    what: 'SYS_ADMIN capability',
    spec: { containers: [{ ...container, securityContext: { capabilities: { add: ['SYS_ADMIN'] } } }] },
  },
];

/** Returns one workload of each kind that creates pods. */
function workloads(given: object) {
  const labels = { app: 'test' };
  const metadata = { name: 'test', namespace: 'default', labels };
  const spec = { containers: [container], ...given };
  const template = { metadata: { labels }, spec };
  const selector = { matchLabels: labels };
  const job = { template: { ...template, spec: { ...spec, restartPolicy: 'Never' } } };
  return [
    { apiVersion: 'v1', kind: 'Pod', metadata, spec },
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { selector, template } },
    { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata, spec: { selector, template } },
    {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata,
      spec: { serviceName: 'test', selector, template },
    },
    { apiVersion: 'apps/v1', kind: 'ReplicaSet', metadata, spec: { selector, template } },
    { apiVersion: 'v1', kind: 'ReplicationController', metadata, spec: { selector: labels, template } },
    { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: job },
    {
      apiVersion: 'batch/v1',
      kind: 'CronJob',
      metadata,
      spec: { schedule: '0 0 1 1 *', jobTemplate: { spec: job } },
    },
  ];
}
