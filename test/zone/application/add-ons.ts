/** What published add-ons expect of a cluster, tested on a running zone. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { quantityToScalar } from '@kubernetes/client-node/dist/util.js';
import { adminKubeconfig, inside, machinesOf, type Machine } from '../../system/machines.ts';
import { until } from '../../waiting.ts';
import type { OwnZone } from '../own-zone.ts';

/** The keys that the zone file needs, for `OwnZone.create`. */
export const ADD_ON_ZONE_KEYS = {
  'kubernetes.networkPolicy': true,
  'kubernetes.kubelet': { maxPods: 77 },
  'kubernetes.apiServer': {
    'default-not-ready-toleration-seconds': 321,
    'enable-admission-plugins': ['ExtendedResourceToleration'],
    'feature-gates': ['APIResponseCompression=false'],
    'runtime-config': ['resource.k8s.io/v1beta2=true'],
  },
};

const ISOLATED = 'add-ons-isolated';
const OPEN = 'add-ons-open';
const CONTROLLER = 'add-ons-controller';
const WEBHOOK_PORT = 9443;
const RESOLVE = 'nslookup -type=a -timeout=3 -retry=1 kubernetes.default.svc.cluster.local.';

/** The spec of a pod that answers "ok" on the webhook port. */
const podSpec = (container: object = {}) => ({
  terminationGracePeriodSeconds: 1,
  containers: [
    {
      name: 'main',
      image: 'zonewright.dev/busybox:1',
      command: ['sh', '-c', `echo ok > /tmp/index.html; exec httpd -f -p ${WEBHOOK_PORT} -h /tmp`],
      ...container,
    },
  ],
});

const pod = (namespace: string, name: string, container?: object) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { namespace, name, labels: { app: name } },
  spec: podSpec(container),
});

const RESOLVES_AT_START = {
  lifecycle: {
    postStart: {
      exec: { command: ['sh', '-c', `for try in $(seq 20); do ${RESOLVE} && exit; sleep 1; done; exit 1`] },
    },
  },
};

const onlyPort = (port: number) => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { namespace: ISOLATED, name: `port-${port}` },
  spec: {
    podSelector: { matchLabels: { app: `port-${port}` } },
    policyTypes: ['Egress'],
    egress: [{ ports: ['UDP', 'TCP'].map((protocol) => ({ protocol, port })) }],
  },
});

const NODE_AGENT = {
  apiVersion: 'apps/v1',
  kind: 'DaemonSet',
  metadata: { namespace: OPEN, name: 'agent' },
  spec: {
    selector: { matchLabels: { app: 'agent' } },
    template: {
      metadata: { labels: { app: 'agent' } },
      spec: {
        ...podSpec({ volumeMounts: [{ name: 'logs', mountPath: '/logs', readOnly: true }] }),
        hostNetwork: true,
        volumes: [{ name: 'logs', hostPath: { path: '/var/log' } }],
      },
    },
  },
};

/** Registers the tests. Call it in the suite whose `before` creates the zone. They leave nothing in the cluster. */
export function testAddOns(zone: OwnZone): void {
  suite('add-ons work as they are published', () => {
    let border: Machine;
    let kubeconfig: string;
    const kubectl = (...args: string[]) => inside(border, 'kubectl', '--kubeconfig', kubeconfig, ...args);
    const apply = (items: readonly object[], ...args: string[]) =>
      inside(
        border,
        'sh',
        '-c',
        'printf %s "$0" | kubectl apply -f - "$@"',
        JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
        '--kubeconfig',
        kubeconfig,
        ...args,
      );
    const waitForPods = (namespace: string, ...names: string[]) =>
      kubectl('-n', namespace, 'wait', '--for=condition=Ready', '--timeout=60s', 'pod', ...names);
    const any = async (role: string) =>
      [...(await machinesOf(zone.name, `${role}-*`)).values()][0] ?? assert.fail(`no ${role} is running`);
    const nodeStatus = async () =>
      JSON.parse(await kubectl('get', 'nodes', '-o=jsonpath={.items[0].status}')) as Record<
        'capacity' | 'allocatable',
        Record<'cpu' | 'memory' | 'pods', string>
      >;

    before(async () => {
      border = await any('border');
      kubeconfig = await adminKubeconfig(border);
      await apply(
        [ISOLATED, OPEN].map((name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } })),
      );
      await apply([53, 1053, 54].map(onlyPort));
      for (const name of [ISOLATED, OPEN])
        await until(`${name} to have its service account`, 30, () =>
          kubectl('-n', name, 'get', 'serviceaccount', 'default'),
        );
    });
    after(async () => {
      await kubectl('delete', 'clusterrolebinding', CONTROLLER, '--ignore-not-found');
      for (const name of [ISOLATED, OPEN])
        await kubectl('-n', name, 'delete', 'networkpolicies,daemonsets,pods', '--all', '--timeout=60s');
      // A namespace cannot finish terminating while any aggregated API of the zone is unavailable.
      await kubectl('delete', 'namespace', ISOLATED, OPEN, '--wait=false');
    });

    test('a policy for port 53 or 1053 allows DNS, and one for another port does not', async () => {
      await apply([
        pod(ISOLATED, 'port-53', RESOLVES_AT_START),
        pod(ISOLATED, 'port-1053'),
        pod(ISOLATED, 'port-54'),
      ]);
      await waitForPods(ISOLATED, '--all');
      const resolve = (name: string) =>
        kubectl('-n', ISOLATED, 'exec', name, '--', 'sh', '-c', `${RESOLVE} 2>&1 || true`);
      for (const name of ['port-53', 'port-1053'])
        assert.match(await resolve(name), /Name:\s+kubernetes\.default/, name);
      assert.match(await resolve('port-54'), /timed out/);
    });

    test('those policies do not block the postStart hook of a pod in another namespace', async () => {
      await apply([pod(OPEN, 'hooked', RESOLVES_AT_START)]);
      await waitForPods(OPEN, 'hooked');
      const restarts = await kubectl(
        '-n',
        OPEN,
        'get',
        'pod',
        'hooked',
        '-o=jsonpath={.status.containerStatuses[0].restartCount}',
      );
      assert.equal(restarts.trim(), '0');
    });

    test('a controller installs a node agent once it is cluster-admin in the whole cluster', async () => {
      const binding = [CONTROLLER, '--clusterrole=cluster-admin', `--serviceaccount=${OPEN}:controller`];
      const install = () => apply([NODE_AGENT], `--as=system:serviceaccount:${OPEN}:controller`);
      await kubectl('-n', OPEN, 'create', 'rolebinding', ...binding);
      await assert.rejects(install(), /only cluster-admin users/);
      await kubectl('create', 'clusterrolebinding', ...binding);
      await until('the controller to install its agent', 10, install);
      assert.match(
        await kubectl('-n', OPEN, 'rollout', 'status', 'daemonset/agent', '--timeout=60s'),
        /successfully/,
      );
    });

    test('a director reaches that agent on a webhook port of the host network', async () => {
      const director = await any('director');
      const worker = await any('worker');
      const call = () =>
        inside(
          director,
          'curl',
          '-sSf',
          '--noproxy',
          '*',
          '--max-time',
          '3',
          `http://${worker.privateIp}:${WEBHOOK_PORT}/`,
        );
      assert.equal((await until('the agent to answer', 10, call)).trim(), 'ok');
    });

    test('the kubelet reserves memory and CPU', async () => {
      const { capacity, allocatable } = await nodeStatus();
      const reserved = (name: 'cpu' | 'memory') =>
        Number(quantityToScalar(capacity[name])) - Number(quantityToScalar(allocatable[name]));
      // The eviction threshold alone takes 100 MiB.
      assert.ok(
        reserved('memory') > 500 * 2 ** 20 && reserved('cpu') > 0.08,
        JSON.stringify({ capacity, allocatable }),
      );
    });

    test('the zone file’s settings apply, in addition to zonewright’s own', async () => {
      assert.equal((await nodeStatus()).capacity.pods, '77');
      const withGpu = pod(OPEN, 'gpu', { resources: { limits: { 'example.com/gpu': 1 } } });
      const admitted = await apply([withGpu], '--dry-run=server', '-o=jsonpath={..tolerations}');
      assert.match(admitted, /"tolerationSeconds":321/);
      assert.match(admitted, /"key":"example.com\/gpu"/);
      assert.match(await kubectl('api-versions'), /^resource\.k8s\.io\/v1beta2$/m);
      const spec = { ports: [{ port: 80 }], externalIPs: ['192.0.2.1'] };
      const service = {
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { namespace: OPEN, name: 'external' },
        spec,
      };
      await assert.rejects(apply([service], '--dry-run=server'), /Use of external IPs is denied/);
    });
  });
}
