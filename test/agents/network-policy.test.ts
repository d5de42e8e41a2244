/**
 * Tests the NetworkPolicy agent with a real API server, its own certificate, nftables and packets. The test's network
 * namespace is the worker node. Its pods are namespaces on a bridge, and one more namespace is everything else.
 */
import assert from 'node:assert/strict';
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { kubeconfig } from '../../agents/configs/kubeconfig.ts';
import { createSigningRequest, ensureKey } from '../../agents/host/key-pairs.ts';
import { KubernetesApi } from '../../agents/host/kubernetes.ts';
import { enforceNetworkPolicies } from '../../agents/network-policy/enforcer.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { until, deadlineMs } from '../waiting.ts';
import { openDirector, type Director } from './director-fixture.ts';
import { nodeFacts, signRequests } from './machine-fixture.ts';
import { attempt, serve, type Attempt } from './policy-host.ts';
import { ipamPluginScript } from '../../agents/network-policy/pod-addresses.ts';

const NODE_ADDRESS = '172.16.0.70';
const AGENT_KUBECONFIG = '/etc/kubernetes/agent.kubeconfig';

/** Pods of this node. `late` has an address that its kubelet has not reported. */
const LOCAL = { a: '10.64.3.2', b: '10.64.3.3', c: '10.64.3.4', web: '10.64.3.5', late: '10.64.3.6' };
/** UDP answers come from the first address. */
const ELSEWHERE = { dns: '10.64.9.3', far: '10.64.9.2', border: '172.16.0.10', internet: '198.51.100.7' };
const ADDRESSES: Readonly<Record<string, string>> = { ...LOCAL, ...ELSEWHERE, node: NODE_ADDRESS };

const IPAM_RESULT = JSON.stringify({ ips: [{ address: `${LOCAL.late}/24`, gateway: '10.64.3.1' }] }, null, 4);

const PODS = {
  a: { namespace: 'one', labels: { app: 'a' }, http: 80 },
  b: { namespace: 'one', labels: { app: 'b', tier: 'back' }, http: 81 },
  c: { namespace: 'two', labels: { app: 'a' }, http: 80 },
  far: { namespace: 'two', labels: { app: 'far', tier: 'back' }, http: 90 },
  web: { namespace: 'default', labels: { 'zonewright.dev/service': 'web' }, http: 80 },
  dns: { namespace: 'kube-system', labels: { 'k8s-app': 'kube-dns' }, http: 80 },
};

const app = (name: string) => ({ matchLabels: { app: name } });
const expression = (key: string, operator: string, values?: string[]) => ({
  matchExpressions: [{ key, operator, values }],
});
const TWO = { matchLabels: { 'kubernetes.io/metadata.name': 'two' } };
const DENY_ALL = { podSelector: {}, policyTypes: ['Ingress', 'Egress'] };
const toA = (...ingress: object[]) => ({ podSelector: app('a'), policyTypes: ['Ingress'], ingress });
const fromA = (...egress: object[]) => ({ podSelector: app('a'), policyTypes: ['Egress'], egress });

/** Policies of the namespace `one`, and connections as `CLIENT>SERVER[:PORT]`. The default port is 80. */
const CASES: readonly (readonly [what: string, policies: object[], open: string, dropped: string])[] = [
  [
    'an ingress policy without rules admits only the pod’s node',
    [toA()],
    'node>a a>b a>far a>internet a>node b>c a>a',
    'b>a c>a far>a border>a internet>a b>a:80/udp',
  ],
  [
    'an egress policy without rules also blocks machines, and the pod’s own node',
    [fromA()],
    'b>a far>a b>a:80/udp c>node c>internet',
    'a>b a>far a>border a>internet a>node a>dns:80/udp',
  ],
  [
    'an empty rule allows everything',
    [DENY_ALL, toA({}), fromA({})],
    'c>a internet>a a>internet a>node',
    'a>b b>a c>b',
  ],
  ['a pod selector means the policy’s namespace', [toA({ from: [{ podSelector: {} }] })], 'b>a', 'c>a far>a'],
  [
    'a namespace selector means all its pods',
    [toA({ from: [{ namespaceSelector: TWO }] })],
    'c>a far>a',
    'b>a web>a',
  ],
  [
    'both selectors of one peer must match',
    [toA({ from: [{ namespaceSelector: TWO, podSelector: app('a') }] })],
    'c>a',
    'b>a far>a',
  ],
  [
    'any of several peers may match',
    [toA({ from: [{ namespaceSelector: TWO }, { podSelector: app('b') }] })],
    'b>a c>a far>a',
    'web>a',
  ],
  [
    'a peer that matches nothing allows nothing',
    [toA({ from: [{ podSelector: app('none') }] }, { from: [{ ipBlock: { cidr: '::/0' } }] })],
    'node>a',
    'b>a c>a internet>a',
  ],
  [
    'In and Exists need the label',
    [
      toA({ from: [{ namespaceSelector: {}, podSelector: expression('app', 'In', ['far', 'x']) }] }),
      fromA({ to: [{ namespaceSelector: {}, podSelector: expression('tier', 'Exists') }] }),
    ],
    'far>a a>b a>far',
    'b>a web>a a>c',
  ],
  [
    'NotIn and DoesNotExist match without the label',
    [
      toA({ from: [{ namespaceSelector: {}, podSelector: expression('app', 'NotIn', ['b']) }] }),
      fromA({ to: [{ namespaceSelector: {}, podSelector: expression('tier', 'DoesNotExist') }] }),
    ],
    'web>a far>a a>c',
    'b>a internet>a a>b a>far',
  ],
  [
    'an ipBlock leaves out its exceptions, even if they overlap',
    [
      fromA({
        to: [{ ipBlock: { cidr: '0.0.0.0/0', except: ['172.16.0.0/12', '172.16.0.0/24', '10.64.9.0/24'] } }],
      }),
    ],
    'a>internet a>b',
    'a>border a>node a>far',
  ],
  [
    'ports have a protocol, and may be a range',
    [
      toA({
        ports: [
          { port: 81, endPort: 89 },
          { protocol: 'UDP', port: 80 },
          { protocol: 'SCTP', port: 80 },
        ],
      }),
    ],
    'b>a:81 b>a:80/udp',
    'b>a b>a:90',
  ],
  [
    'a protocol alone means all its ports',
    [toA({ ports: [{ protocol: 'TCP' }] })],
    'b>a b>a:90',
    'b>a:80/udp',
  ],
  [
    'peers and ports of different rules do not mix',
    [
      toA(
        { from: [{ podSelector: app('b') }], ports: [{ port: 80 }] },
        { from: [{ namespaceSelector: TWO }], ports: [{ port: 81 }] },
      ),
    ],
    'b>a c>a:81',
    'b>a:81 c>a',
  ],
  [
    'a named port has the number that the server gives it',
    [fromA({ ports: [{ port: 'http' }] }), toA({ ports: [{ port: 'http' }, { port: 'unknown' }] })],
    'a>b:81 a>c a>far:90 b>a',
    'a>b a>far a>internet b>a:81 b>a:80/udp',
  ],
  [
    'port 53 allows cluster DNS with that protocol, and opens its real port nowhere else',
    [fromA({ ports: [{ protocol: 'UDP', port: 53 }] })],
    'a>dns:1053/udp',
    'a>dns:1053 a>dns:80/udp a>b:1053/udp',
  ],
  [
    'a range around port 53 allows cluster DNS',
    [fromA({ to: [{ ipBlock: { cidr: '10.0.0.0/8' } }], ports: [{ port: 1, endPort: 60 }] })],
    'a>dns:1053',
    'a>dns:1053/udp a>far:1053',
  ],
  [
    'port 53 of other peers does not allow cluster DNS',
    [
      fromA({
        to: [{ namespaceSelector: TWO }, { ipBlock: { cidr: '198.51.100.0/24' } }],
        ports: [{ port: 53 }, { port: 80 }],
      }),
    ],
    'a>far',
    'a>dns:1053',
  ],
  [
    'the usual name of the DNS port, and its real number, allow cluster DNS',
    [fromA({ to: [{ namespaceSelector: {} }], ports: [{ protocol: 'UDP', port: 'dns' }, { port: 1053 }] })],
    'a>dns:1053/udp a>dns:1053',
    'a>dns',
  ],
  [
    'both the client’s and the server’s policies must allow a connection',
    [DENY_ALL, fromA({ to: [{ podSelector: {} }, { namespaceSelector: TWO }] })],
    'a>c',
    'a>b',
  ],
  [
    'a pod with an unreported address is isolated in the directions that policies restrict',
    [toA()],
    'late>b',
    'b>late late>a',
  ],
  ['an unreported address matches no selector', [fromA()], 'b>late', 'late>b late>internet'],
];

const shell = (script: string): Promise<string> => runHostCommand('sh', ['-ec', script]);

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('the agent enforces NetworkPolicies on real packets', { timeout: deadlineMs(290) }, () => {
    const inside = ['--net', process.execPath, '--test', '--test-force-exit', import.meta.filename];
    const env = { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined };
    const { status, stdout } = spawnSync('unshare', inside, { env, encoding: 'utf8' });
    assert.equal(status, 0, stdout);
    assert.match(stdout, new RegExp(`pass ${CASES.length + 9}\n`));
  });
} else {
  insideNamespace();
}

/** Starts a host in a new network namespace, whose `eth0` is connected to the link `name` here. */
async function startHost(name: string, setup: string): Promise<ChildProcess> {
  const program = [process.execPath, join(import.meta.dirname, 'policy-host.ts')];
  const host = spawn('unshare', ['--net', ...program], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  await once(host.setMaxListeners(50), 'message');
  await shell(`ip link add name ${name} up type veth peer name eth0 netns ${host.pid}
    nsenter -t ${host.pid} --net sh -ec 'ip link set lo up; ip link set eth0 up; ${setup}'`);
  return host;
}

async function startHosts(): Promise<Map<string, ChildProcess>> {
  await shell(`ip link set lo up; ip addr add ${NODE_ADDRESS}/32 dev lo
    ip link add pods0 up type bridge; ip addr add 10.64.3.1/24 dev pods0
    sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1`);
  const hosts = new Map<string, ChildProcess>();
  for (const [name, address] of Object.entries(LOCAL)) {
    const linkLocal = `ip addr add fe80::${address.split('.').at(-1)}/64 dev eth0 nodad`;
    hosts.set(
      name,
      await startHost(
        `pod-${name}`,
        `ip addr add ${address}/24 dev eth0; ${linkLocal}; ip route add default via 10.64.3.1`,
      ),
    );
    await shell(`ip link set pod-${name} master pods0`);
  }
  const addresses = Object.values(ELSEWHERE).map((address) => `ip addr add ${address}/32 dev eth0; `);
  const others = await startHost(
    'vpc',
    `${addresses.join('')}ip route add default via 172.16.0.1 dev eth0 onlink`,
  );
  await shell('ip addr add 172.16.0.1/32 dev vpc; ip route add default dev vpc');
  for (const name of Object.keys(ELSEWHERE)) hosts.set(name, others);
  return hosts;
}

/** Writes a kubeconfig with the certificate that the agent gets on a worker node. */
async function writeAgentKubeconfig({ machine: { files }, authorities }: Director): Promise<void> {
  const path = '/etc/kubernetes/agent';
  const request = createSigningRequest(await ensureKey(files, path, 'root'), 'agent');
  const signed = signRequests(new Map([['network-policy', request]]), authorities, 'worker', nodeFacts());
  files.write({ path: `${path}.crt`, text: signed.certificates['network-policy'] ?? assert.fail() });
  files.write(kubeconfig(AGENT_KUBECONFIG, 'https://127.0.0.1:6443', { path, owner: 'root' }));
}

function insideNamespace(): void {
  let director: Director;
  let hosts: Map<string, ChildProcess>;
  let agent: { readonly stop: () => Promise<void> };
  let attempts = 0;

  function kubectl(...args: string[]): string {
    const { status, text } = director.kubectlAs('/etc/kubernetes/bootstrap.kubeconfig', ...args);
    assert.equal(status, 0, text);
    return text;
  }
  function create(items: readonly object[]): string {
    writeFileSync(director.at('/objects.json'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    return kubectl('create', '--validate=false', '-f', director.at('/objects.json'));
  }
  const setStatus = (namespace: string, name: string, status: object): string =>
    kubectl('patch', 'pod', '-n', namespace, name, '--subresource=status', '-p', JSON.stringify({ status }));
  async function addPod(name: string, { namespace, labels, http }: (typeof PODS)['a']): Promise<void> {
    const containers = [{ name, image: 'none', ports: [{ name: 'http', containerPort: http }] }];
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, namespace, labels },
      spec: { containers },
    };
    await until('the namespace to have its service account', 60, async () => create([pod]));
    setStatus(namespace, name, { phase: 'Running', podIP: ADDRESSES[name] });
  }
  function setPolicies(namespace: string, specs: readonly object[]): void {
    kubectl('delete', 'networkpolicies', '--all', '--all-namespaces', '--wait=false');
    const kind = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy' };
    // The longest name that Kubernetes allows is longer than a comment of nftables.
    const nameOf = (at: number): string => `policy-${at}`.padEnd(253, 'x');
    if (specs.length > 0)
      create(specs.map((spec, at) => ({ ...kind, metadata: { namespace, name: nameOf(at) }, spec })));
  }

  const podAddresses = () => ({ assigned: director.at('/assigned'), enforced: director.at('/enforced') });
  /** Runs the IPAM plugin as the container runtime does, over a `host-local` that assigns the address of `late`. */
  function ipam(command: string, uid: string, hostLocal = `echo '${IPAM_RESULT}'`): Promise<string> {
    const { files } = director.machine;
    files.write({ path: '/cni/host-local', text: `#!/bin/sh\n${hostLocal}\n`, mode: 0o755 });
    files.write({ path: '/cni/ipam', text: ipamPluginScript(podAddresses()), mode: 0o755 });
    const variables = `CNI_COMMAND=${command} CNI_CONTAINERID=c0ffee CNI_ARGS='K8S_POD_UID=${uid};IgnoreUnknown=1'`;
    return shell(`${variables} ${director.at('/cni/ipam')} || echo "status $?"`);
  }
  /** Creates a pod without a status, and returns its uid. */
  const startingPod = (namespace: string): string =>
    kubectl(
      'run',
      'starting',
      '-n',
      namespace,
      '--image=none',
      '--labels=app=a',
      '-o=jsonpath={.metadata.uid}',
    );

  async function startAgent(): Promise<typeof agent> {
    const stopping = new AbortController();
    const ready = Promise.withResolvers<void>();
    const running = enforceNetworkPolicies({
      api: new KubernetesApi(director.at(AGENT_KUBECONFIG)),
      node: { podCidr: '10.64.3.0/24', machineCidrs: ['172.16.0.0/23'] },
      signal: stopping.signal,
      file: director.at('/ruleset.nft'),
      podAddresses: podAddresses(),
      onReady: async () => ready.resolve(),
    });
    await Promise.race([ready.promise, running]);
    return { stop: () => (stopping.abort(), running) };
  }

  async function isOpen(connection: string): Promise<boolean | string> {
    const [, client = '', server = '', port = '80'] = /^(\w+)>(\[.*\]|\w+)(?::(.*))?$/.exec(connection) ?? [];
    const to = ADDRESSES[server] ?? server.slice(1, -1);
    const asked: Attempt = {
      id: ++attempts,
      to,
      port,
      ...(client in ELSEWHERE && { from: ADDRESSES[client] }),
    };
    const host = hosts.get(client);
    if (host === undefined) return attempt(asked);
    host.send(asked);
    return new Promise((resolve) =>
      host.on('message', function onAnswer(answer: { id: number; isOpen: boolean }) {
        if (answer.id !== asked.id) return;
        host.off('message', onAnswer);
        resolve(answer.isOpen);
      }),
    );
  }
  async function assertConnections(open: string, dropped: string): Promise<true> {
    const listed = (text: string, value: boolean) =>
      (text.match(/\S+/g) ?? []).map((one) => [one, value] as const);
    const expected = [...listed(open, true), ...listed(dropped, false)];
    const found = await Promise.all(expected.map(async ([one]) => [one, await isOpen(one)]));
    assert.deepEqual(Object.fromEntries(found), Object.fromEntries(expected));
    return true;
  }
  const eventually = (open: string, dropped: string) =>
    until('the rules to take effect', 8, () => assertConnections(open, dropped), 50);
  const IPV6 = 'b>[fe80::2%eth0]';

  before(async () => {
    hosts = await startHosts();
    serve();
    director = await openDirector(NODE_ADDRESS);
    await director.join();
    await writeAgentKubeconfig(director);
    for (const name of ['one', 'two']) kubectl('create', 'namespace', name);
    for (const [name, pod] of Object.entries(PODS)) await addPod(name, pod as never);
    agent = await startAgent();
  });
  after(async () => {
    await agent?.stop();
    for (const host of hosts.values()) host.kill();
    await director?.stop();
  });

  test('without policies there are no rules, and every connection of the tests below is open', async () => {
    assert.equal(await shell('nft list ruleset'), '');
    const all = CASES.flatMap(([, , , dropped]) => dropped.split(' '));
    await eventually([...new Set(all), IPV6].join(' '), '');
  });

  for (const [what, policies, open, dropped] of CASES)
    test(what, async () => {
      setPolicies('one', policies);
      await eventually(open, dropped);
    });

  test('a starting pod of another namespace has its network as soon as it has an address', async () => {
    setPolicies('one', [DENY_ALL]);
    await eventually('c>dns', 'late>dns c>late');
    const uid = startingPod('two');
    assert.equal((await ipam('ADD', uid)).trim(), IPAM_RESULT);
    await assertConnections('late>dns:1053/udp late>internet c>late', 'late>a');
    await ipam('DEL', uid);
    await eventually('', 'late>dns c>late');
  });

  test('a starting pod gets its own rules, even if another pod still shows its address', async () => {
    setPolicies('one', [
      fromA({ ports: [{ port: 53 }] }),
      { podSelector: app('b'), ingress: [{ from: [{ namespaceSelector: TWO }] }] },
      fromA({ to: [{ podSelector: app('b') }] }),
    ]);
    setStatus('two', 'starting', { podIP: LOCAL.late });
    await eventually('late>internet late>b', '');
    const uid = startingPod('one');
    await ipam('ADD', uid);
    await assertConnections('late>dns:1053', 'late>internet late>b');
    await ipam('DEL', uid);
    kubectl('delete', 'pod', '-n', 'two', 'starting');
  });

  test('the IPAM plugin passes on an error, and holds no pod while there is no policy', async () => {
    assert.match(await ipam('ADD', 'abc', 'echo "range is full"; exit 1'), /^range is full\nstatus 1/);
    setPolicies('one', []);
    await until('the agent to be idle', 8, async () => !existsSync(podAddresses().enforced));
    const began = performance.now();
    assert.equal((await ipam('ADD', 'abc')).trim(), IPAM_RESULT);
    assert.ok(performance.now() - began < deadlineMs(5));
    await ipam('DEL', 'abc');
  });

  test('machines reach services and the test pod despite a default-deny policy, and the test pod reaches DNS', async () => {
    setPolicies('default', [DENY_ALL]);
    await addPod('late', { namespace: 'default', labels: { app: 'zonewright-check' }, http: 80 });
    await eventually(
      'border>web border>late late>dns',
      'internet>web far>web a>web a>late late>a late>border web>dns',
    );
    kubectl('label', 'pod', 'late', 'app=other', '--overwrite');
    await eventually('border>web', 'border>late late>dns');
  });

  test('the rules follow the labels of namespaces, and forget a pod that has ended', async () => {
    setPolicies('one', [toA({ from: [{ namespaceSelector: { matchLabels: { team: 'ours' } } }] })]);
    await eventually('', 'c>a far>a');
    kubectl('label', 'namespace', 'two', 'team=ours');
    await eventually('c>a far>a', '');
    setStatus('two', 'far', { phase: 'Succeeded' });
    await eventually('c>a', 'far>a');
  });

  test('pods cannot get around a policy with their link-local IPv6 addresses', () => eventually('c>a', IPV6));

  test('the rules outlast the agent, and a new agent is ready only once it has loaded them', async () => {
    await agent.stop();
    await eventually('c>a', 'b>a');
    await shell('nft flush ruleset');
    agent = await startAgent();
    await assertConnections('', 'b>a');
    setPolicies('one', []);
    await until('the rules to be removed', 8, async () => (await shell('nft list ruleset')) === '');
  });

  test('the agent may only list and watch what it needs', () => {
    const can = (words: string): boolean =>
      director.kubectlAs(AGENT_KUBECONFIG, 'auth', 'can-i', ...words.split(' ')).status === 0;
    assert.deepEqual(['watch pods', 'list secrets', 'patch pods', 'delete networkpolicies'].map(can), [
      true,
      false,
      false,
      false,
    ]);
  });
}
