/** In one zone with default settings: `docker_options`, static endpoints, and NetworkPolicies around these services. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { good, root, until } from '../system/cli.ts';
import { bootTime, inside, kubectl, reboot, type Machine } from '../system/machines.ts';
import { healthProblems } from './own-zone.ts';
import { StoryZone } from './stories.ts';

const SERVE = 'hostname >index.html; touch healthy; trap exit TERM; httpd -f -p 8080 & wait';
const service = (name: string, type: string, options: string) => ({
  num_instances: 2,
  min_available: 0,
  drain_seconds: 1,
  public_endpoints: [{ name, type, port: 8080, scheme: 'http' }],
  health: { path: '/healthy', interval_seconds: 1, failures: 2, timeout_seconds: 5 },
  containers: [
    {
      name: 'app',
      image: 'zonewright.dev/busybox:1',
      port: 8080,
      args: ['-c', SERVE],
      docker_options: `--entrypoint /bin/sh --tmpfs /www:size=1m -w /www ${options}`,
    },
  ],
});
const SERVICES = {
  web: service(
    'web',
    'static',
    `--read-only -e 'WORD=pa$$word' -u 1000:2000 --group-add 3000 --add-host db:127.0.0.9 -v /srv/web:/data
     -m 64m --cpus 0.5 --shm-size 8m --sysctl net.ipv4.tcp_keepalive_time=123 --dns-option ndots:1 -p 8125:8080`,
  ),
  api: service('api', 'dynamic', '--label tier=back'),
};

const policy = (name: string, spec: object): string =>
  JSON.stringify({ apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name }, spec });
const WEB = { matchLabels: { 'zonewright.dev/service': 'web' } };
const API = { matchLabels: { tier: 'back' } };

interface Pod {
  readonly name: string;
  readonly url: string;
  readonly node: string;
}

suite('services and network policies in a default zone', { timeout: 2_400_000 }, () => {
  const zone = new StoryZone('default settings');
  let border: Machine;

  before(async () => {
    await zone.open({ 'workers.0.count': 2 });
    border = await zone.machine('border-0');
    const file = zone.write('services.yml', JSON.stringify(SERVICES));
    await good(
      'service',
      'apply',
      file,
      '--zone',
      zone.name,
      '--yes',
      '--soak',
      '1s',
      '--on-failure',
      'keep',
    );
  });
  after(() => kubectl(border, 'delete', 'networkpolicies', '--all'));

  /** Waits until both instances of a service are ready. */
  const podsOf = (name: string): Promise<Pod[]> =>
    until(
      `the instances of ${name}`,
      180,
      async () => {
        const fields =
          '{.metadata.name} {.status.podIP} {.status.hostIP} {.status.containerStatuses[0].ready}';
        const output = `jsonpath={range .items[*]}${fields}{"\\n"}{end}`;
        const text = await kubectl(
          border,
          'get',
          'pods',
          '-l',
          `zonewright.dev/service=${name}`,
          '-o',
          output,
        );
        const rows = text.trim().split('\n');
        assert.ok(rows.length === 2 && rows.every((row) => row.endsWith(' true')), text);
        return rows.map((row) => {
          const [pod = '', address, node = ''] = row.split(' ');
          return { name: pod, url: `http://${address}:8080/`, node };
        });
      },
      1_000,
    );
  const shell = async ({ name }: Pod, script: string): Promise<string> =>
    (await kubectl(border, 'exec', name, '-c', 'app', '--', 'sh', '-c', script)).trim();
  /** The instances that answer ten requests to the border's router. */
  async function answering(name: string): Promise<string[]> {
    const names = new Set<string>();
    for (let sent = 0; sent < 10; sent++) {
      const response = await fetch(`http://${border.publicIp}/${name}/`);
      assert.equal(response.status, 200);
      names.add((await response.text()).trim());
    }
    return [...names].toSorted();
  }
  const eventually = (what: string, check: () => Promise<unknown>, expected: unknown) =>
    until(what, 60, async () => (assert.deepEqual(await check(), expected), true), 500);
  const namesOf = (pods: readonly Pod[]): string[] => pods.map(({ name }) => name).toSorted();

  test('docker_options reach the container', async () => {
    const [pod = assert.fail()] = await podsOf('web');
    const expected = {
      'echo "$WORD"': 'pa$$word',
      'id -u; id -g; id -G | grep -o 3000': '1000\n2000\n3000',
      'pwd; stat -f -c %T .': '/www\ntmpfs',
      'touch /tmp/file 2>&1 | grep -o Read-only': 'Read-only',
      'touch /data/file && ls /data': 'file',
      'grep -w db /etc/hosts | cut -f1': '127.0.0.9',
      'df -k /dev/shm | grep -ow 8192 | head -n 1': '8192',
      'cat /proc/sys/net/ipv4/tcp_keepalive_time': '123',
      'grep -o ndots:. /etc/resolv.conf': 'ndots:1',
      'timeout 20 wget -qO- http://node.zone.local:8125/ | cut -c1-4': 'web-',
    };
    for (const [script, output] of Object.entries(expected))
      assert.equal(await shell(pod, script), output, script);
    const limits = await kubectl(
      border,
      'get',
      'pod',
      pod.name,
      '-o',
      'jsonpath={.spec.containers[0].resources.limits}',
    );
    assert.deepEqual(JSON.parse(limits), { cpu: '500m', memory: '64Mi' });
  });

  test('an unhealthy instance leaves DNS, and leaves the routers only if its endpoint is dynamic', async () => {
    const web = await podsOf('web');
    const api = await podsOf('api');
    for (const [pod = assert.fail()] of [web, api]) await shell(pod, 'rm healthy');
    await eventually('api to lose an instance', () => answering('api'), namesOf(api.slice(1)));
    const addresses = async () =>
      (await inside(border, 'getent', 'hosts', 'web.zone.local')).trim().split('\n').length;
    await eventually('DNS to drop the instance of web', addresses, 1);
    assert.deepEqual(await answering('web'), namesOf(web));
    assert.match((await good('service', 'routes', zone.name)).stdout, /web .*@1 \S+ \(unhealthy\)/);
    await shell(api[0] ?? assert.fail(), 'touch healthy');
  });

  test('a roll takes an unhealthy static instance out of the routers too', async () => {
    await good('service', 'restart', zone.name, 'web', '--yes', '--soak', '1s', '--on-failure', 'keep');
    assert.deepEqual(await answering('web'), namesOf(await podsOf('web')));
    assert.doesNotMatch((await good('service', 'routes', zone.name)).stdout, /unhealthy/);
  });

  async function apply(manifest: string): Promise<void> {
    await inside(border, 'sh', '-c', 'printf %s "$0" >/tmp/policy.yaml', manifest);
    await kubectl(border, 'apply', '-f', '/tmp/policy.yaml');
  }
  /** For each URL, whether a pod gets a response or its packets are dropped. */
  async function reach(pod: Pod, urls: readonly string[]): Promise<string[]> {
    const script = urls.map((url) => `timeout 4 wget -qO /dev/null ${url} 2>/dev/null; echo $?`).join('\n');
    const codes = (await shell(pod, `exec 2>/dev/null\n${script}`)).split('\n');
    return codes.map((code) => ({ '0': 'open', '143': 'dropped' })[code] ?? `exit code ${code}`);
  }
  const urlsOf = (pods: readonly Pod[]): string[] => pods.map(({ url }) => url);
  const machineUrls = (pod: Pod): string[] => [
    `http://${border.privateIp}/api/`,
    `http://${pod.node}:10256/healthz`,
  ];
  const BOTH = { open: ['open', 'open'], dropped: ['dropped', 'dropped'] };

  test('a default-deny policy blocks pods on either node and machines, but not DNS or routers', async () => {
    const web = await podsOf('web');
    const [pod = assert.fail()] = await podsOf('api');
    assert.notEqual(web[0]?.node, web[1]?.node);
    const urls = [...urlsOf(web), ...machineUrls(pod)];
    assert.deepEqual(await reach(pod, urls), [...BOTH.open, ...BOTH.open]);
    await apply(readFileSync(join(root, 'examples/resources/default-deny.yaml'), 'utf8'));
    await eventually('the policy', () => reach(pod, urls), [...BOTH.dropped, ...BOTH.dropped]);
    assert.match(await shell(pod, 'nslookup -type=a web.zone.local.'), /Name:\s+web\.zone\.local/);
    assert.deepEqual(await answering('web'), namesOf(web));
    assert.deepEqual(await healthProblems(zone.name), []);
  });

  test('policies let web reach api and one machine, also after a roll', async () => {
    const toBorder = { to: [{ ipBlock: { cidr: `${border.privateIp}/32` } }], ports: [{ port: 80 }] };
    await apply(
      policy('from-web', {
        podSelector: WEB,
        policyTypes: ['Egress'],
        egress: [{ to: [{ podSelector: API }] }, toBorder],
      }),
    );
    await apply(
      policy('to-api', {
        podSelector: API,
        ingress: [{ from: [{ podSelector: WEB }], ports: [{ port: 'serve' }] }],
      }),
    );
    await good('service', 'restart', zone.name, 'api', '--yes', '--soak', '1s', '--on-failure', 'keep');
    const web = await podsOf('web');
    const api = await podsOf('api');
    const pod = web[0] ?? assert.fail();
    const urls = [...urlsOf(api), ...machineUrls(pod)];
    await eventually('the policies', () => reach(pod, urls), [...BOTH.open, 'open', 'dropped']);
    assert.deepEqual(await reach(api[0] ?? assert.fail(), urlsOf(web)), BOTH.dropped);
  });

  const apiReachesWeb = async (): Promise<string[]> =>
    reach((await podsOf('api'))[0] ?? assert.fail(), urlsOf(await podsOf('web')));

  test('after a reboot, the rules are loaded before the kubelet starts', async () => {
    const worker = await zone.machine('worker-0');
    const booted = await bootTime(worker);
    await reboot([worker]);
    const timeOf = async (unit: string, property: string): Promise<number> =>
      Number(await inside(worker, 'systemctl', 'show', '--value', '--property', property, unit));
    const started = await until(
      'the kubelet to start again',
      180,
      async () => {
        assert.notEqual(await bootTime(worker), booted);
        return (await timeOf('kubelet', 'ExecMainStartTimestampMonotonic')) || undefined;
      },
      1_000,
    );
    const loaded = await timeOf('zonewright-network-policy', 'ActiveEnterTimestampMonotonic');
    assert.ok(loaded > 0 && loaded <= started, `loaded at ${loaded}, kubelet started at ${started}`);
    assert.match(await inside(worker, 'nft', 'list', 'table', 'inet', 'zonewright_policy'), /drop/);
    await zone.waitUntilHealthy();
  });

  test('zone update turns enforcement off and on again, and a node joins despite the default-deny policy', async () => {
    const director = await zone.machine('director-0');
    await zone.update({ 'kubernetes.networkPolicy': false, 'workers.0.count': 1 });
    await eventually('the policies to lose their effect', apiReachesWeb, BOTH.open);
    await zone.update({ 'kubernetes.networkPolicy': true });
    await eventually('the policies to take effect', apiReachesWeb, BOTH.dropped);
    assert.deepEqual([await zone.machine('director-0'), await zone.machine('border-0')], [director, border]);
  });
});
