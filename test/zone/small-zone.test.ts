/** The project of `init --small` on machines: a zone without a NAT gateway that serves HTTPS. Only its ACME server differs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseDocument } from 'yaml';
import { SANDBOX_ENVIRONMENT } from '../../sandbox/settings.ts';
import { good, inventory, OUTLIVES_ZONE, sandbox } from '../system/cli.ts';
import { inside, machinesOf, type Machine } from '../system/machines.ts';
import { startAcmeFor, type SandboxHttps } from '../system/sandbox-https.ts';
import { sharedSandbox } from './shared-zone.ts';

const { region, domain } = SANDBOX_ENVIRONMENT;
const ZONE = 'zone01';
const HELLO = `https://hello.${ZONE}.${domain}/`;
const NO_QUESTIONS = ['--yes', '--on-failure', 'keep'];
/** Half of a t3.small. The rest is for the kernel, the programs' code and growth. */
const MAX_ANONYMOUS_MIB = 1_024;

async function isOpen({ publicIp }: Machine, port: number): Promise<boolean> {
  const socket = connect(port, publicIp ?? assert.fail('the machine has no public address'));
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(3_000) });
    return true;
  } catch (error) {
    // A security group drops packets, so a refusal would have come from the machine.
    return error.name !== 'AbortError';
  } finally {
    socket.destroy();
  }
}

/** The memory of a machine's processes that the kernel cannot reclaim. The sandbox does not limit it. */
async function anonymousMib(machine: Machine): Promise<number> {
  const status = await inside(machine, 'sh', '-c', 'grep -hs RssAnon /proc/[0-9]*/status || true');
  return Math.round(status.match(/\d+/g).reduce((sum, kib) => sum + Number(kib), 0) / 1_024);
}

suite('the small zone of init', { timeout: 1_800_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-small-'));
  const zoneFile = join(folder, 'zone.yaml');
  let https: SandboxHttps;
  let earlier: string[];
  const added = async () => (await inventory()).filter((item) => !earlier.includes(item));

  function changeZoneFile(path: string, value: unknown): string {
    const document = parseDocument(readFileSync(zoneFile, 'utf8'));
    document.setIn(path.split('.'), value);
    writeFileSync(zoneFile, document.toString());
    return zoneFile;
  }

  before(async () => {
    await sharedSandbox();
    earlier = await inventory();
    await good('init', folder, '--small', '--region', region, '--domain', domain);
    https = await startAcmeFor(zoneFile, sandbox());
    await good('zone', 'create', zoneFile, ...NO_QUESTIONS);
  });
  after(async () => {
    await https?.stop();
    rmSync(folder, { recursive: true });
  });

  test('the example service answers over HTTPS, without a NAT gateway', async () => {
    await good('service', 'apply', join(folder, 'services.yml'), '--zone', ZONE, ...NO_QUESTIONS);
    assert.match(await https.curl(HELLO), /^Hello from hello-/);
    assert.doesNotMatch((await added()).join('\n'), /\bnat-/);
  });

  test('only the border’s public ports are open to the internet', async () => {
    const attempts = [...(await machinesOf(ZONE))].flatMap(([name, machine]) =>
      [22, 443, 2379, 6443, 10_250].map(async (port) =>
        (await isOpen(machine, port)) ? `${name}:${port}` : [],
      ),
    );
    assert.deepEqual((await Promise.all(attempts)).flat(), ['border-0:443']);
  });

  test('each machine has memory to spare while a backup is taken and proven', async (t) => {
    const machines = await machinesOf(ZONE);
    const peaks = new Map<string, number>();
    const backup = good('etcd', 'backup', ZONE);
    do {
      for (const [name, machine] of machines)
        peaks.set(name, Math.max(peaks.get(name) ?? 0, await anonymousMib(machine)));
    } while (!(await Promise.race([backup, sleep(500)])));
    t.diagnostic((await backup).stdout);
    for (const [name, mib] of peaks) t.diagnostic(`${name}: ${mib} MiB`);
    assert.ok(Math.max(...peaks.values()) < MAX_ANONYMOUS_MIB);
  });

  for (const [what, command] of [
    ['its only worker node is replaced', ['node', 'replace', ZONE, 'worker-0']],
    ['its border is replaced', ['node', 'replace', ZONE, 'border-0']],
    ['etcd is restored on a new director', ['etcd', 'restore', ZONE, 'latest']],
  ] as const) {
    test(`the zone serves after ${what}`, async () => {
      await good(...command, ...NO_QUESTIONS);
      assert.match(await https.curl(HELLO), /^Hello from hello-/);
    });
  }

  test('an update adds a worker node, and keeps the other machines', async () => {
    const machines = await machinesOf(ZONE);
    await good('zone', 'update', changeZoneFile('workers.0.count', 2), ...NO_QUESTIONS);
    const grown = await machinesOf(ZONE);
    assert.equal(grown.size, 4);
    for (const [name, { id }] of machines) assert.equal(grown.get(name).id, id);
    assert.match((await good('zone', 'drift', ZONE)).stdout, /matches its zone manifest/);
  });

  test('destroying the zone leaves nothing', async () => {
    await good('zone', 'destroy', ZONE, ...NO_QUESTIONS);
    assert.deepEqual(
      (await added()).filter((item) => !OUTLIVES_ZONE.test(item)),
      [],
    );
  });
});
