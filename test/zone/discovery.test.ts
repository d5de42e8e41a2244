/** Service discovery on sandbox machines, from pod readiness to requests through the border's Elastic IP. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DiscoveryState } from '../../domain/discovery/values.ts';
import { adminKubeconfig, inside, kubectl, type Machine } from '../system/machines.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { good, json } from '../system/cli.ts';
import { DOMAIN, sharedZone, ZONE } from './shared-zone.ts';
import { until } from '../waiting.ts';

const SERVICE = 'presence-test';
const REPLICAS = 4;

const objects = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: SERVICE },
  spec: {
    replicas: REPLICAS,
    podManagementPolicy: 'Parallel',
    serviceName: SERVICE,
    selector: { matchLabels: { app: SERVICE } },
    ordinals: { start: 5 },
    template: {
      metadata: { labels: { app: SERVICE, 'zonewright.dev/service': SERVICE } },
      spec: {
        // Long enough for killed agents to restart and deregister the pod. A pod that exits sooner may fail a request.
        terminationGracePeriodSeconds: 10,
        readinessGates: [{ conditionType: 'zonewright.dev/serving' }],
        topologySpreadConstraints: [
          {
            maxSkew: 1,
            topologyKey: 'kubernetes.io/hostname',
            whenUnsatisfiable: 'DoNotSchedule',
            labelSelector: { matchLabels: { app: SERVICE } },
          },
        ],
        containers: [
          {
            name: 'answer',
            image: 'zonewright.dev/busybox:1',
            imagePullPolicy: 'Never',
            command: [
              'sh',
              '-c',
              'mkdir /tmp/w && hostname >/tmp/w/index.html && exec httpd -f -p 8080 -h /tmp/w',
            ],
            ports: [{ name: 'serve', containerPort: 8080 }],
            readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 },
          },
        ],
      },
    },
  },
};

suite('service discovery on sandbox machines', { timeout: 240_000 }, () => {
  let machines: Map<string, Machine>;
  let border: Machine;
  before(async () => {
    machines = await sharedZone();
    border = machines.get('border-0')!;
  });
  after(async () => {
    await etcd('del', `/definitions/${SERVICE}`);
    await kubectl(border, 'delete', 'statefulset', SERVICE, '--ignore-not-found', '--cascade=foreground');
    await until(
      'the service is removed from the routers',
      90,
      async () => Object.keys(await hosts()).length === 0,
      200,
    );
  });

  const etcd = (...args: string[]): Promise<string> => inside(border, ...etcdctl(), ...args);
  const etcdctl = () => {
    const pair = '/etc/zonewright/pki/discovery-operator';
    const director = machines.get('director-0')!.privateIp;
    return [
      'etcdctl',
      `--endpoints=https://${director}:2389`,
      '--cacert=/etc/zonewright/pki/discovery-ca.crt',
      `--cert=${pair}.crt`,
      `--key=${pair}.key`,
    ];
  };
  /** Keys and values below a prefix. */
  const below = async (prefix: string): Promise<Record<string, string>> => {
    const lines = (await etcd('get', '--prefix', prefix)).trimEnd().split('\n');
    return Object.fromEntries(
      lines.flatMap((line, at) =>
        at % 2 === 0 && line !== '' ? [[line.slice(prefix.length), lines[at + 1] ?? '']] : [],
      ),
    );
  };
  const hosts = () => below(`/services/${SERVICE}/hosts/`);
  const numbers = async () =>
    Object.keys(await hosts())
      .map(Number)
      .toSorted((a, b) => a - b);
  const readyPods = async (): Promise<string[]> => {
    const { items } = JSON.parse(
      await kubectl(border, 'get', 'pods', '-l', `app=${SERVICE}`, '-o', 'json'),
    ) as {
      items: { metadata: { name: string }; status: { conditions?: { type: string; status: string }[] } }[];
    };
    const isReady = ({ status }: (typeof items)[number]) =>
      status.conditions?.some(({ type, status: is }) => type === 'Ready' && is === 'True') === true;
    return items
      .filter(isReady)
      .map(({ metadata }) => metadata.name)
      .toSorted();
  };
  const url = () => `http://${border.publicIp}/${SERVICE}/`;
  const numbered = [5, 6, 7, 8];
  /** Numbers of the pods that answer during one second of requests, none of which may fail. */
  const answering = async (): Promise<number[]> => {
    // At the rate of the background load, the two would alternate, and round robin would give each only some pods.
    const load = startHttpLoadGenerator({ url: url(), rate: 170, keepAlive: false });
    await sleep(1_000);
    const { errors, answers } = await load.stop();
    assert.deepEqual(errors, {});
    return Object.keys(answers)
      .map((name) => Number(name.slice(`${SERVICE}-`.length)))
      .toSorted((a, b) => a - b);
  };

  test('nodes register their serving pods, which then become Ready and reachable from outside', async () => {
    const definition = JSON.stringify({ scheme: 'http', port: 8080 });
    await etcd('put', `/definitions/${SERVICE}`, definition);
    const file = JSON.stringify(JSON.stringify(objects));
    await inside(
      border,
      'sh',
      '-c',
      `echo ${file.replaceAll('$', '\\$')} | kubectl --kubeconfig ${await adminKubeconfig(border)} apply -f -`,
    );
    await until('all are routed', 90, async () => String(await numbers()) === String(numbered), 200);
    await until(
      'all pods pass their readiness gate',
      90,
      async () => (await readyPods()).length === REPLICAS,
      200,
    );
    const registered = Object.keys(await below('/nodes/')).filter((key) => key.includes(`/${SERVICE}/`));
    assert.equal(new Set(registered.map((key) => key.split('/')[0])).size, 2, registered.join());
    // The router loads the state in etcd a moment later.
    await until('all answer', 90, async () => String(await answering()) === String(numbered), 200);
  });

  test("machines and pods resolve zone names, and public names even without the border's name server", async () => {
    const worker = machines.get('worker-1')!;
    const onMachine = async (name: string): Promise<string[]> => {
      const text = await inside(worker, 'getent', 'ahostsv4', name);
      return [...new Set(text.match(/^\S+/gm))].toSorted();
    };
    const inPod = async (name: string): Promise<string[]> => {
      const text = await kubectl(border, 'exec', `${SERVICE}-5`, '--', 'nslookup', '-type=a', name);
      return [...text.matchAll(/^Name:.*\nAddress(?: \d+)?: (\S+)/gm)].map(([, one = '']) => one).toSorted();
    };
    const routed = Object.values(await hosts()).map((address) => address.split(':')[0] ?? '');
    const answers = { 'border-0': [border.privateIp], [`${worker.id}.worker`]: [worker.privateIp] };
    for (const resolveName of [onMachine, inPod]) {
      for (const [name, addresses] of Object.entries({ ...answers, [SERVICE]: routed.toSorted() }))
        assert.deepEqual(await resolveName(`${name}.zone.local`), addresses, `${name}, ${resolveName.name}`);
    }
    const own = await kubectl(border, 'get', 'pod', `${SERVICE}-5`, '-o', 'jsonpath={.status.hostIP}');
    assert.deepEqual(
      [await inPod('node.zone.local'), await onMachine('node.zone.local')],
      [[own], [worker.privateIp]],
    );
    await inside(border, 'systemctl', 'stop', 'zonewright-names');
    try {
      for (const resolveName of [onMachine, inPod])
        assert.deepEqual(await resolveName(`border.${DOMAIN}`), [border.publicIp], resolveName.name);
    } finally {
      await inside(border, 'systemctl', 'start', 'zonewright-names');
    }
  });

  test('a pod is deregistered and registered again without a failed request', async (t) => {
    const pod = `${SERVICE}-6`;
    const load = startHttpLoadGenerator({ url: url(), rate: 100, keepAlive: true });
    t.after(() => load.stop());
    const kubeconfig = await adminKubeconfig(border);
    const script = (change: string, isDone: string) => `
      etcd() { ${etcdctl().join(' ')} "$@"; }
      now() { date +%s%3N; }
      revision() { etcd get --prefix /routers/ --print-value-only | sed 's/.*"revision":\\([0-9]*\\).*/\\1/'; }
      change() { etcd get /services/${SERVICE}/scheme -w fields | sed -n 's/^"ModRevision" : //p'; }
      kubectl --kubeconfig ${kubeconfig} annotate pod ${pod} ${change} >/dev/null
      begin=$(now)
      until ${isDone}; do :; done; announced=$(now); wanted=$(change)
      until [ "$(revision)" -ge "$wanted" ]; do :; done; loaded=$(now)
      echo $((announced - begin)) $((loaded - begin))`;
    const key = `etcd get /services/${SERVICE}/hosts/6 --print-value-only | grep -q`;
    const gone = await inside(border, 'sh', '-c', script('zonewright.dev/withdrawn=test', `! ${key} .`));
    // The router has reported that it loaded the change, so the change must be in effect without further waiting.
    assert.deepEqual(await answering(), [5, 7, 8]);
    await until('the pod is not Ready', 90, async () => !(await readyPods()).includes(pod), 200);
    assert.deepEqual(await numbers(), [5, 7, 8]);
    const back = await inside(border, 'sh', '-c', script('zonewright.dev/withdrawn-', `${key} .`));
    assert.deepEqual(await answering(), numbered);
    await until('the pod is Ready again', 90, async () => (await readyPods()).includes(pod), 200);
    const { errors } = await load.stop();
    assert.deepEqual(errors, {});
    for (const [what, text] of [
      ['deregistered', gone],
      ['registered', back],
    ] as const) {
      const [projected, loaded] = text.trim().split(' ');
      t.diagnostic(`${what}: projected after ${projected} ms, loaded after ${loaded} ms`);
    }
  });

  test('a malformed registration is reported and not routed', async () => {
    // The key names no real node, because an agent deletes unknown keys under its own node.
    const key = `/nodes/nobody/${SERVICE}/nine`;
    await etcd('put', key, '{"address":"10.0.0.1:1"}');
    try {
      let state = await json<DiscoveryState>('service', 'routes', ZONE);
      const findProblem = () => state.problems.find((problem) => problem.key === key);
      await until(
        'the problem is reported',
        90,
        async () => {
          state = await json<DiscoveryState>('service', 'routes', ZONE);
          return findProblem() !== undefined;
        },
        200,
      );
      assert.match(findProblem()?.reason ?? '', /number/);
      assert.deepEqual(Object.keys(state.services[SERVICE]?.hosts ?? {}).map(Number), numbered);
      assert.deepEqual([state.frozen, Object.keys(state.routers)], [[], [border.id]]);
      const { stdout } = await good('service', 'routes', ZONE);
      assert.ok(stdout.includes(`${key}: `) && stdout.includes('skipped, not routed'), stdout);
    } finally {
      await etcd('del', key);
    }
  });

  test('agents stop cleanly while they are connecting to an empty director slot', async () => {
    const agents = [
      ['worker-0', 'zonewright-presence'],
      ['border-0', 'zonewright-border-agent'],
    ] as const;
    for (const [machine, unit] of agents) {
      const systemctl = (...args: string[]) => inside(machines.get(machine)!, 'systemctl', ...args);
      await systemctl('stop', unit);
      assert.equal((await systemctl('show', '-p', 'Result', '--value', unit)).trim(), 'success', unit);
      await systemctl('start', unit);
    }
    await until('all are routed', 90, async () => String(await numbers()) === String(numbered), 200);
  });

  test('registrations survive killed agents and etcd, and new pods are still registered', async () => {
    const load = startHttpLoadGenerator({ url: url(), rate: 50, keepAlive: false });
    const kill = (machine: string, unit: string) =>
      inside(machines.get(machine)!, 'systemctl', 'kill', '-s', 'KILL', `${unit}.service`);
    const registeredUid = async (): Promise<string | undefined> => {
      const found = Object.entries(await below('/nodes/')).find(([key]) => key.endsWith(`/${SERVICE}/7`));
      return found && (JSON.parse(found[1]) as { uid: string }).uid;
    };
    const former = await registeredUid();
    await kill('worker-0', 'zonewright-presence');
    await kill('worker-1', 'zonewright-presence');
    await kill('border-0', 'zonewright-border-agent');
    await kill('director-0', 'etcd-discovery');
    await until('etcd answers', 90, async () => (await numbers().catch(() => [])).length === REPLICAS, 200);
    await kubectl(border, 'delete', 'pod', `${SERVICE}-7`, '--wait=false');
    await until(
      'the replacement pod is registered',
      90,
      async () => ![undefined, former].includes(await registeredUid()),
      200,
    );
    await until('all are routed', 90, async () => String(await numbers()) === String(numbered), 200);
    const { errors } = await load.stop();
    assert.deepEqual(errors, {});
  });
});
