/** Service credentials on sandbox machines: services authenticate each other with certificates that their nodes obtain. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { inside, type Machine } from '../system/machines.ts';
import { good, root, until } from '../system/cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const example = (name: string): string => join(root, 'examples/services', name);
const FILE = example('credentials.yml');
const CREDENTIALS_FOLDER = '/var/lib/zonewright/credentials';
/** A service that serves its secret over HTTP, from a custom mount path. */
const TELLER = `
teller:
  num_instances: 1
  secrets: [{ name: greeting, path: /srv/greeting, mode: '0440' }]
  public_endpoints: [{ name: teller, port: 8080, scheme: http }]
  containers:
    - name: teller
      image: zonewright.dev/busybox:1
      port: 8080
      args: [httpd, -f, -p, '8080', -h, /srv]
`;

suite('credentials of services', { timeout: 1_800_000 }, () => {
  let border: Machine;
  let workers: readonly Machine[];
  before(async () => {
    const machines = await sharedZone();
    border = machines.get('border-0')!;
    workers = [machines.get('worker-0')!, machines.get('worker-1')!];
  });
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-credentials-'));
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const apply = (path: string, ...more: string[]) =>
    good('service', 'apply', path, '--zone', ZONE, '--yes', '--soak', '1s', ...more);
  after(async () => {
    await apply(file('nothing.yml', '{}\n'), '--prune');
    await good('secret', 'rm', 'greeting', '--yes');
    rmSync(folder, { recursive: true, force: true });
  });

  const onWorkers = (command: string): Promise<string[]> =>
    Promise.all(workers.map((worker) => inside(worker, 'sh', '-c', command)));
  const fetchPage = async (path = 'clerk'): Promise<string> => {
    const answer = await fetch(`http://${border.publicIp}/${path}`, { headers: { host: 'any.example.com' } });
    return `${answer.status} ${(await answer.text()).trim()}`;
  };
  const findCredentials = async (...conditions: string[]): Promise<readonly string[]> => {
    const printed = ['-printf', '%m %U %P\\n'];
    const all = workers.map((worker) =>
      inside(worker, 'find', CREDENTIALS_FOLDER, ...conditions, ...printed),
    );
    return (await Promise.all(all)).flatMap((text) => text.trim().split('\n')).filter((line) => line !== '');
  };

  test('a service that requires client certificates identifies its caller', async () => {
    const plan = await good('service', 'plan', FILE, '--zone', ZONE);
    assert.match(plan.stdout, /keys {7}ledger \(server\), generated on each node/);
    await apply(FILE);
    const known = workers.map(({ id }) => `200 clerk@${id}`);
    await until('ledger to identify clerk', 60, async () => known.includes(await fetchPage()));
  });

  test("only the containers' user can read the private keys", async () => {
    const keys = await findCredentials('-path', '*/x509/*', '-name', 'private_key.pem');
    assert.equal(keys.length, 2);
    for (const key of keys) assert.match(key, /^600 65534 (clerk|ledger)\//);
  });

  test('certificates are replaced in running containers', async () => {
    const certificates = async () => {
      const shown = ['-name', 'cert.pem', '-exec', 'cat', '{}', ';'];
      return (
        await Promise.all(workers.map((worker) => inside(worker, 'find', CREDENTIALS_FOLDER, ...shown)))
      ).join('');
    };
    const before = await certificates();
    assert.match(before, /BEGIN CERTIFICATE/);
    // The certificates are valid for months. Deleting the key pairs forces the agent to request new ones.
    for (const worker of workers)
      await inside(worker, 'find', CREDENTIALS_FOLDER, '-path', '*/pairs/*', '-type', 'f', '-delete');
    await until('other certificates', 180, async () => (await certificates()) !== before);
    assert.match(await fetchPage(), /^200 clerk@/);
  });

  test('a secret is mounted at the requested path, and has its new value after the next roll', async () => {
    const services = file('teller.yml', TELLER);
    for (const word of ['good morning', 'good night']) {
      await good('secret', 'set', 'greeting', '--file', file('greeting', word));
      await apply(services);
      await until(
        'the secret to be served',
        60,
        async () => (await fetchPage('teller/greeting')) === `200 ${word}`,
      );
    }
    const written = `grep -rlF 'good night' /var/lib/zonewright /var/log /etc || true`;
    assert.deepEqual(await onWorkers(written), ['', '']);
  });

  test('a systemd unit gets credentials at the same paths, and is rolled without a failed request', async () => {
    const units = async (): Promise<string[]> => {
      const listed = await onWorkers("systemctl list-units --plain --no-legend 'hello@*'");
      return listed.flatMap((text) => text.match(/hello@\d+/g) ?? []).toSorted();
    };
    await apply(file('unit.yml', `${readFileSync(example('unit.yml'), 'utf8')}  secrets: [greeting]\n`));
    await until('hello to answer', 60, async () => /^200 hello [12]$/.test(await fetchPage('hello')));
    assert.deepEqual(await units(), ['hello@1', 'hello@2']);
    let isOver = false;
    const answers = new Set<string>();
    const load = (async () => {
      while (!isOver) answers.add(await fetchPage('hello').catch(String));
    })();
    await good('service', 'restart', ZONE, 'hello', '--yes', '--soak', '1s').finally(() => (isOver = true));
    await load;
    const failed = [...answers].filter((answer) => !/^200 hello [1-4]$/.test(answer));
    assert.deepEqual([failed, answers.size], [[], 4]);
    assert.deepEqual(await units(), ['hello@3', 'hello@4']);
    const own = '/run/secrets/greeting /etc/credentials/x509/hello/server/private_key.pem';
    const ofUnit = "$(systemctl show --property MainPID --value 'hello@*')";
    for (const owned of await onWorkers(`nsenter --mount --target ${ofUnit} stat --format '%a %U' ${own}`))
      assert.equal(owned.trim(), '400 www-data\n600 www-data');
  });

  test("one of three instances holds the etcd lock, and every worker's host port reaches the service", async () => {
    const leader = readFileSync(example('leader.yml'), 'utf8');
    await apply(file('leader.yml', leader.replace(/( +)image: .*/, '$&\n$1host_port: 8125')), '--prune');
    const pages = new Set<string>();
    const leaders = () => [...pages].filter((page) => page.startsWith('200 /coordination/watch/leader/'));
    await until('one to lead, and another not to', 60, async () => {
      pages.add(await fetchPage('watch/leads.html'));
      return leaders().length > 0 && pages.has('200 ');
    });
    assert.equal(leaders().length, 1);
    const codes = workers.map(
      ({ privateIp }) => `curl -s -o /dev/null -w '%{http_code} ' ${privateIp}:8125/leads.html`,
    );
    assert.deepEqual(await onWorkers(codes.join(';')), ['200 200 ', '200 200 ']);
    assert.deepEqual(await onWorkers("systemctl list-units --plain --no-legend 'hello@*'"), ['', '']);
  });
});
