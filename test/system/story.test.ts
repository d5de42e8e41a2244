/** Drives a zone's whole life cycle through the CLI, and checks the effects in AWS and on the machines. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { findLeftoverSandboxResources } from '../../sandbox/leftovers.ts';
import { runHostCommand as runCommand } from '../../sandbox/network/commands.ts';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { sandboxHome } from '../../sandbox/state.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/kubernetes.ts';
import {
  awsProxy,
  good,
  inventory,
  json,
  keysBelow,
  operations,
  root,
  run,
  sandbox,
  until,
  USER_ENV,
  type Step,
} from './cli.ts';
import { checkLeastPrivilege } from './least-privilege.ts';
import { bootTime, inside, isReady, kubectl, machinesOf, nodes, reboot, type Machine } from './machines.ts';
import { writeRecipe } from './recipes.ts';

const RECIPE = join(root, 'examples/images/zone');
const ZONE_FILE = join(root, 'examples/zone.yaml');
const ZONE = 'zone03';
const CREATE = `create-${ZONE}`;
const DOMAIN = `${ZONE}.dev.zonewright.test`;

interface Baked {
  readonly operation: string;
  readonly result: { readonly imageId: string; readonly adopted: boolean };
}

const stepsOf = async (id: string): Promise<readonly Step[]> =>
  (await json<{ steps: Step[] }>('op', 'show', id)).steps;

/** Returns the AWS calls so far that launch an instance or create a resource. */
const bakingCalls = async (): Promise<string[]> =>
  (await awsProxy().calls())
    .filter(({ service, action }) => service !== 's3' && /^(Run|Create|Copy|Register)/.test(action))
    .map(({ action }) => action);

const commands = (script: string): Promise<string> => runCommand('sh', ['-ec', script]);

const without = (items: readonly string[], others: readonly string[]): string[] =>
  items.filter((item) => !others.includes(item));

describe('the life cycle of a zone', { timeout: 900_000 }, () => {
  const folders: string[] = [];
  let zoneImage = '';
  let smallImage = '';
  let broken = '';
  let empty: readonly string[] = [];
  /** Number of resources in the zone's plan. */
  let planned = 0;
  let zone = new Map<string, Machine>();

  const slot = (name: string): Machine => {
    const found = zone.get(name);
    assert.ok(found, `machine ${name}`);
    return found;
  };
  const recipe = (name: string, install?: string): string => {
    const folder = writeRecipe({ name, text: randomUUID(), ...(install === undefined ? {} : { install }) });
    folders.push(folder);
    return folder;
  };

  before(() => good('sandbox', 'down'));
  after(() => {
    for (const folder of [...folders, USER_ENV.ZONEWRIGHT_HOME]) rmSync(folder, { recursive: true });
  });

  test('sandbox up starts every process, and refuses to start twice', async () => {
    const up = await good('sandbox', 'up', '--json');
    const { state, processes } = JSON.parse(up.stdout) as {
      state: string;
      processes: { name: string; alive: boolean }[];
    };
    assert.equal(state, 'up');
    assert.deepEqual(
      processes.map(({ name, alive }) => [name, alive]),
      ['moto', 's3', 'front', 'temporal', 'zone-proxy', 'workers'].map((name) => [name, true]),
    );
    assert.match(up.stderr, /^✓ workers \([\d.]+ s\)$/m);
    const again = await run('sandbox', 'up');
    assert.equal(again.code, 2);
    assert.match(
      again.stderr,
      /^error: Cannot start the sandbox in ".*": it is already up \(moto, .*sandbox down$/m,
    );
  });

  test('concurrent image bakes share one run, and a later bake reuses the image', async () => {
    const folder = recipe('small');
    const [asText, asJson] = await Promise.all([
      good('image', 'bake', folder),
      json<Baked>('image', 'bake', folder),
    ]);
    smallImage = asJson.result.imageId;
    assert.match(smallImage, /^ami-[0-9a-f]{17}$/);
    assert.equal(asText.stdout.split(/\s/)[0], smallImage);
    assert.match(asText.stderr, /✓ builder {2}starting the builder of bake-small-\w+ {2}[\d.]+ s {2}i-\w+$/m);
    assert.match(asText.stderr, /✓ verification {2}marking the image verified/);
    const runs = (await operations('--all', '--type', 'BakeAmi')).filter(({ id }) => id === asJson.operation);
    assert.deepEqual(
      runs.map(({ state, actor }) => [state, actor]),
      [['done', USER_ENV.ZONEWRIGHT_ACTOR]],
    );
    const work = await bakingCalls();
    assert.ok(work.includes('RunInstances') && work.includes('CreateImage'), work.join());
    const again = await json<Baked>('image', 'bake', folder);
    assert.deepEqual(again.result, { ...asJson.result, adopted: true });
    // Nothing was built or tested again.
    assert.deepEqual(await bakingCalls(), work);
  });

  test('image list and image show report the verified zone image and its recipe digest', async () => {
    const baked = await json<Baked>('image', 'bake', RECIPE, '--kubernetes', SANDBOX_KUBERNETES);
    zoneImage = baked.result.imageId;
    const list = await good('image', 'list');
    assert.match(list.stdout, new RegExp(`^${zoneImage} +zone +verified +available +\\d{4}-`, 'm'));
    const shown = await json<{ id: string; recipeDigest: string; users: string[] }>(
      'image',
      'show',
      zoneImage,
    );
    assert.equal(shown.id, zoneImage);
    assert.match(shown.recipeDigest, /^[0-9a-f]{64}$/);
    assert.deepEqual(shown.users, []);
    assert.equal((await json<{ bake: string }>('image', 'show', smallImage)).bake.length, 32);
  });

  test('zone plan is deterministic and creates nothing', async () => {
    empty = await inventory();
    const plan = () => json<{ hash: string; plan: { steps: unknown[] } }>('zone', 'plan', ZONE_FILE);
    const one = await plan();
    const other = await plan();
    assert.match(one.hash, /^[0-9a-f]{64}$/);
    assert.equal(one.hash, other.hash);
    planned = one.plan.steps.length;
    assert.ok(planned > 60);
    assert.deepEqual(await inventory(), empty);
    const unapproved = await run('zone', 'create', ZONE_FILE);
    assert.equal(unapproved.code, 2);
    assert.match(
      unapproved.stderr,
      /Cannot ask "Create zone zone03\..*\?" without a terminal\n {2}expected: --yes/,
    );
    assert.deepEqual(await operations('--zone', ZONE, '--all'), []);
  });

  test('zone create --detach completes although its Temporal worker is killed halfway', async () => {
    // This bake fails and asks its question while the zone is being created.
    const folder = recipe('broken', 'echo the disk is on fire; exit 7');
    broken = (await json<{ operation: string }>('image', 'bake', folder, '--detach')).operation;
    const detached = await json<{ operation: string; state: string }>(
      'zone',
      'create',
      ZONE_FILE,
      '--yes',
      '--detach',
      '--reason',
      'for a test',
    );
    assert.deepEqual([detached.operation, detached.state], [CREATE, 'running']);
    await until('the first machine to be launched', 120, async () =>
      (await stepsOf(CREATE)).some(({ step, state }) => step.endsWith('/instance') && state === 'done'),
    );
    await terminateProcesses(
      sandbox().processes.filter(({ name }) => name === 'workers'),
      0,
    );
    const silent = await json<{ from: string; explanation: { actor: string; reason: string; zone: string } }>(
      'op',
      'explain',
      CREATE,
    );
    assert.equal(silent.from, 'memo');
    assert.deepEqual(
      [silent.explanation.actor, silent.explanation.reason, silent.explanation.zone],
      [USER_ENV.ZONEWRIGHT_ACTOR, 'for a test', ZONE],
    );
    assert.match((await good('sandbox', 'status')).stdout, /^sandbox +partly$/m);
    await good('sandbox', 'up');
    const followed = await good('op', 'show', CREATE, '--follow', '--json');
    const outcome = JSON.parse(followed.stdout) as {
      state: string;
      result: { domain: string; answered: { pod: string; node: string; address: string } };
    };
    assert.equal(outcome.state, 'done');
    assert.equal(outcome.result.domain, DOMAIN);
    assert.match(outcome.result.answered.address, /^10\.64\.[01]\.\d+$/);
    assert.match(followed.stderr, /✓ machines\/worker-0\/admission /);
    assert.ok((await stepsOf(CREATE)).every(({ state }) => state === 'done'));
    assert.equal((await operations('--zone', ZONE, '--all')).length, 1);
  });

  test('zone list, zone show and op show report the new zone', async () => {
    assert.match(
      (await good('zone', 'list')).stdout,
      new RegExp(`^${ZONE} +${DOMAIN} +active +${zoneImage} +${planned} `, 'm'),
    );
    const manifest = await json<{ state: string; made: { step: string; ref: { id: string } }[] }>(
      'zone',
      'show',
      ZONE,
    );
    assert.equal(manifest.state, 'active');
    assert.equal(new Set(manifest.made.map(({ step }) => step)).size, planned);
    const created = without(await inventory(), empty);
    for (const { step, ref } of manifest.made.filter(({ step }) =>
      /^network\/(vpc|subnet|nat|route-table)|instance$/.test(step),
    ))
      assert.ok(
        created.some((item) => item.endsWith(` ${ref.id}`)),
        `${step} ${ref.id}`,
      );
    assert.match(
      (await good('op', 'show', CREATE)).stdout,
      new RegExp(`^${CREATE}\\.[0-9a-f]{8} +CreateZone +done`),
    );
    const second = await run('zone', 'create', ZONE_FILE, '--yes');
    assert.equal(second.code, 3, second.stderr);
    assert.match(second.stderr, /^error: Cannot create zone "zone03\..*": it is active/m);
    const used = await run('image', 'rm', zoneImage, '--yes');
    assert.equal(used.code, 3);
    assert.match(used.stderr, /is used by zone zone03/);
  });

  test('a failed bake asks what to do (then the Temporal workers are stopped)', async () => {
    await until('the bake to ask', 120, async () =>
      (await operations('--state', 'blocked')).some(({ id }) => id === broken),
    );
    const asking = await good('op', 'explain', broken);
    assert.match(
      asking.stdout,
      /blocked, asks: "bake" failed: .*install\.sh" ended with 7: the disk is on fire/,
    );
    assert.match(
      asking.stdout,
      new RegExp(`answer with: zonewright op decide ${broken} <retry\\|roll-back\\|keep>`),
    );
    assert.doesNotMatch(asking.stdout, /Traceback/);
    await terminateProcesses(
      sandbox().processes.filter(({ name }) => name === 'workers'),
      0,
    );
  });

  test('the nodes are Ready, and a pod is reachable from another machine', async () => {
    zone = await machinesOf(ZONE);
    assert.deepEqual([...zone.keys()].toSorted(), ['border-0', 'director-0', 'worker-0', 'worker-1']);
    const found = await nodes(slot('border-0'));
    assert.equal(found.length, 2);
    assert.ok(found.every(isReady));
    const node = found.find(({ metadata }) => metadata.name.startsWith(slot('worker-0').id));
    assert.ok(node);
    assert.equal(node.metadata.name, `${slot('worker-0').id}.worker.zone.local`);
    assert.equal(node.spec.providerID, `aws:///us-east-1a/${slot('worker-0').id}`);
    assert.deepEqual(node.spec.taints ?? [], []);
    const serve = [
      '--',
      'sh',
      '-c',
      'mkdir /tmp/www; echo hello >/tmp/www/index.html; exec httpd -f -p 8080 -h /tmp/www',
    ];
    const image = ['--image=zonewright.dev/busybox:1', '--image-pull-policy=IfNotPresent', '--restart=Never'];
    await kubectl(slot('border-0'), 'run', 'web', ...image, '--command', ...serve);
    await kubectl(slot('border-0'), 'wait', '--for=condition=Ready', 'pod/web', '--timeout=60s');
    const address = await kubectl(slot('border-0'), 'get', 'pod', 'web', '-o', 'jsonpath={.status.podIP}');
    const answer = await inside(slot('border-0'), 'curl', '-s', '--max-time', '5', `http://${address}:8080/`);
    assert.equal(answer.trim(), 'hello');
  });

  test('machines and pods have only the permissions that they need', () => checkLeastPrivilege(zone));

  test('rebooted machines recover without a Temporal worker', async () => {
    const machines = [slot('director-0'), slot('worker-0')];
    const bootTimes = await Promise.all(machines.map(bootTime));
    const names = async () => {
      const ready = (await nodes(slot('border-0'))).filter(isReady);
      return ready.map(({ metadata }) => metadata.name).toSorted();
    };
    const before = await names();
    await reboot(machines);
    await until('the machines to reboot', 60, async () => {
      const now = await Promise.all(machines.map(bootTime));
      return now.every((time, n) => time !== bootTimes[n]);
    });
    await until('the same nodes to be Ready', 180, async () => String(await names()) === String(before));
    await until('the pod network to work', 60, async () => {
      const image = [
        '--image=zonewright.dev/busybox:1',
        '--image-pull-policy=IfNotPresent',
        '--restart=Never',
      ];
      await kubectl(slot('border-0'), 'run', 'after', ...image, '--command', '--', 'sleep', '600');
      await kubectl(slot('border-0'), 'wait', '--for=condition=Ready', 'pod/after', '--timeout=60s');
      return true;
    });
  });

  test('a blocked operation reports that no worker is polling, and takes the decision once one starts', async () => {
    const { stdout: explanation } = await good('op', 'explain', broken);
    assert.match(explanation, /blocked, asks: "bake" failed/);
    assert.match(explanation, /^No Temporal worker on task queue "zonewright" responded/m);
    const late = await run('op', 'decide', broken, 'roll-back');
    assert.equal(late.code, 4);
    assert.match(
      late.stderr,
      /is queued: no Temporal worker on task queue "zonewright" has picked it up yet/,
    );
    await good('sandbox', 'up');
    // The queued decision may already have been delivered to the new worker.
    const again = await run('op', 'decide', broken, 'roll-back', '--reason', 'as expected');
    assert.match(again.stdout + again.stderr, /decided:? "?roll-back/);
    const ended = await run('op', 'show', broken, '--follow', '--json');
    assert.equal(ended.code, 1);
    assert.equal((JSON.parse(ended.stdout) as { state: string }).state, 'failed');
  });

  test('zone destroy leaves only the records of the zone', async () => {
    const destroyed = await good('zone', 'destroy', ZONE, '--yes', '--json');
    assert.equal((JSON.parse(destroyed.stdout) as { state: string }).state, 'done');
    assert.match(destroyed.stderr, /− network\/vpc/);
    const now = await inventory();
    // These two prefixes have more objects now.
    assert.deepEqual(
      without(empty, now).filter((item) => !/\/(recipes|operations\/\.by-end) \(/.test(item)),
      [],
    );
    const expected =
      /^(delegation-set |kms-key |s3-prefix [\w-]+\/(audit\/|operations\/|zones\/zone03 \(3\)|bakes\/|recipes |services ))/;
    assert.deepEqual(
      without(now, empty).filter((item) => !expected.test(item)),
      [],
    );
    // The border wrote this backup in the permissions test. Backups outlive their zone.
    const records = ['backups/probe/1/snapshot.db', 'fence.json', 'manifest.json'];
    assert.deepEqual(await keysBelow(`zones/${ZONE}/`), records);
    assert.doesNotMatch((await good('zone', 'list')).stdout, /zone03/);
    assert.match((await good('zone', 'list', '--all')).stdout, /^zone03 .* destroyed /m);
    assert.equal((await run('zone', 'destroy', ZONE, '--yes')).code, 3);
  });

  test('image rm and image gc delete images with their snapshots, and keep the zone image', async () => {
    await good('image', 'rm', smallImage, '--yes');
    const planned = await json<{ remove: string[] }>('image', 'gc', '--keep', '1', '--plan');
    assert.ok(!planned.remove.includes(zoneImage));
    const collected = await json<{ removed: string[] }>('image', 'gc', '--keep', '1', '--yes');
    assert.deepEqual(collected.removed, planned.remove);
    const images = await json<{ images: { id: string }[] }>('image', 'list');
    assert.deepEqual(
      images.images.map(({ id }) => id),
      [zoneImage],
    );
    const snapshots = (await inventory()).filter((item) => item.startsWith('snapshot '));
    assert.equal(snapshots.length, 1);
  });

  test('sandbox down leaves only images on the host, even after the AWS API proxy was killed', async () => {
    const { addresses, processes } = sandbox();
    const home = sandboxHome();
    await terminateProcesses(
      processes.filter(({ name }) => name === 'front'),
      0,
    );
    const refused = await run('sandbox', 'up');
    assert.equal(refused.code, 2);
    assert.match(refused.stderr, /except for front, which cannot be restarted separately/);
    assert.equal((await good('sandbox', 'down')).stdout, 'The sandbox is down\n');
    assert.deepEqual(await findLeftoverSandboxResources({ home, index: addresses.index, instances: [] }), []);
    const hostState = await commands('ip netns list; ip -o link; ip route; cat /proc/mounts; losetup -a');
    const ours = hostState
      .split('\n')
      .filter((line) => line.includes(home) || line.includes(`zw${addresses.index}-`));
    assert.deepEqual(ours, []);
    assert.deepEqual(
      readdirSync(home).filter((name) => name !== '.lock'),
      ['images'],
    );
    assert.equal((await good('sandbox', 'down')).stdout, 'There was no sandbox\n');
  });
});
