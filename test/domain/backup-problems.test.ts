/** When a problem of the backups begins and ends, and what is kept for it. The rules are those of docs/operate/backups.md. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import { planDeletions } from '../../domain/etcd/assessment.ts';
import { withTemporaryPinRemoved } from '../../domain/etcd/findings.ts';
import { whyOtherHistory } from '../../domain/etcd/histories.ts';
import { shownRetention } from '../../domain/etcd/retention-record.ts';
import { SHOP, World } from './backup-model/world.ts';
import { begin, kindsOf, ONLY_NEWEST as rules } from './backup-model/scene.ts';

suite('a loss of content', () => {
  for (const [kind, had, isLossAt] of [
    ['secrets', 40, 20],
    ['secrets', 14, 4],
    ...`configmaps cronjobs daemonsets deployments ingress networkpolicies persistentvolumeclaims rolebindings roles
      serviceaccounts services/specs statefulsets`
      .split(/\s+/)
      .map((folder) => [folder, 3, 0] as const),
    ['example.com/databases', 100, 10],
  ] as const)
    test(`${had} ${kind} are lost when ${isLossAt} are left`, async () => {
      const after = async (has) => (await begin({ shop: { ...SHOP, [kind]: had } })).run({ [kind]: has });
      assert.deepEqual([await after(isLossAt + 1), await after(isLossAt)], ['', 'loss b0']);
    });

  test('the last two of a kind, a few of an unknown kind, and kinds that follow the load are no loss', async () => {
    const shop = {
      deployments: 2,
      'example.com/a': 9,
      pods: 90,
      'argoproj.io/workflows': 90,
      'wgpolicyk8s.io/policyreports': 90,
    };
    const { run } = await begin({ shop });
    assert.equal(await run(Object.fromEntries(Object.keys(shop).map((kind) => [kind, 0]))), '');
  });

  test('it lasts until nine tenths of each kind are back, and its backup stays', async () => {
    const { world, run, kept } = await begin();
    assert.equal(await run({ secrets: 0, deployments: 0 }), 'loss b0');
    assert.deepEqual((await world.assess()).warnings, []);
    assert.equal(await run({ secrets: 40 }), 'loss b0');
    assert.equal(await run({ secrets: 35, deployments: 4 }), 'loss b0');
    assert.equal(await run({ secrets: 36 }), '');
    assert.equal(kept(), 'b0 b4');
    assert.match(
      (await world.assess()).warnings.join(),
      /^prod has lost much.* b0 from before that .*unpin prod b0"$/,
    );
  });

  test('a killed run hides nothing, and each problem is acknowledged by itself', async () => {
    const { world, run, problems, kept } = await begin();
    await run({ persistentvolumeclaims: 0 });
    world.cluster.objects.shop.deployments = 0;
    world.prove(world.upload(world.begin()));
    assert.equal(await problems(), 'loss b0, loss b1');
    assert.match(
      (await world.assess()).problems[1].text,
      /: the number of deployments fell from 4 to 0\. .*run "zonewright etcd acknowledge prod b1"$/,
    );
    await world.unpin('b1');
    assert.equal(await problems(), 'loss b0');
    await world.pin('b0');
    assert.deepEqual([await run(), kept()], ['', 'b0 b3']);
  });

  test('the JSON output names the last loss, and the backup that has reported it', async () => {
    const { world, run } = await begin();
    await run({ secrets: 0 });
    await run();
    assert.partialDeepStrictEqual(shownRetention((await world.assess()).record).contentCheck.lastLoss, {
      at: new Date(world.backups.get('b1').at).toISOString(),
      backup: 'b0',
      foundAfter: 'b1',
    });
  });

  test('"unpin" releases the backup from before a sudden loss at once', async () => {
    const { world, run, kept } = await begin();
    await run({ secrets: 0 });
    await world.unpin('b0');
    assert.deepEqual([await run(), kept()], ['', 'b2']);
  });

  test("a drill's temporary pin does not take the backup with it", async () => {
    const { world, run } = await begin();
    await world.pin('b0');
    assert.equal(await run({ secrets: 0 }), 'loss b0');
    const { record } = await world.assess();
    const after = withTemporaryPinRemoved(record, 'b0');
    assert.deepEqual([after.pins.b0.actor, after.findings], ['the content check', record.findings]);
    assert.deepEqual(withTemporaryPinRemoved({ ...record, pins: { ...record.pins, b1: {} } }, 'b1'), record);
  });

  for (const isOldRelease of [false, true])
    for (const [what, left] of Object.entries({
      '1% a day': (day) => 0.99 ** day,
      '10% a day': (day) => 0.9 ** day,
      '30% a day': (day) => 0.7 ** day,
      'a twelfth of the start each day': (day) => 1 - day / 12,
    }))
      test(`a loss of ${what} pins a backup from its beginning${isOldRelease ? ', also without counts by kind' : ''}`, async () => {
        const { world, run } = await begin({ shop: { configmaps: 100 }, isOldRelease });
        let problem = '';
        for (let day = 1; left(day - 1) > 0.5; day++)
          problem = await run({ configmaps: Math.floor(100 * left(day)) }, { after: DAY });
        assert.equal(problem, `loss ${world.stored[0].name}`);
        assert.ok(world.stored[0].cluster.objects.shop.configmaps >= 90);
      });

  test('a smaller decline keeps a backup for 90 days, and is the usual level afterwards', async () => {
    const { run, kept } = await begin({ shop: { secrets: 100, deployments: 9 } });
    assert.deepEqual([await run({ deployments: 7 }), kept()], ['', 'b1']);
    assert.deepEqual([await run({ secrets: 70 }, { after: 89 * DAY }), kept()], ['', 'b1 b2']);
    assert.deepEqual([await run({}, { after: 2 * DAY }), kept()], ['', 'b3']);
    assert.equal(await run({ secrets: 45 }), '');
  });

  test('after a decline, a sharp fall names the previous backup and keeps both', async () => {
    const { run, kept } = await begin({ shop: { secrets: 100 } });
    await run({ secrets: 70 });
    assert.deepEqual([await run({ secrets: 30 }), await run(), kept()], ['loss b1', 'loss b1', 'b0 b1 b3']);
  });

  for (const [kind, settlingMs] of [
    ['configmaps', DAY],
    ['example.com/databases', 7 * DAY],
  ] as const)
    test(`a rise of ${kind} becomes the usual level after ${settlingMs / DAY} days`, async () => {
      async function fallsAfter(after) {
        const { run } = await begin({ shop: { secrets: 100, [kind]: 5 }, rules: {} });
        await run({ [kind]: 60 });
        await run({}, { after });
        return run({ [kind]: 5 });
      }
      assert.deepEqual([await fallsAfter(settlingMs - HOUR), await fallsAfter(settlingMs)], ['', 'loss b2']);
    });

  test('new namespaces can be deleted, unless they held nearly everything', async () => {
    async function deleted(count, configmaps, ageMs = 0) {
      const { world, run } = await begin({ shop: { secrets: 10 } });
      const names = Array.from({ length: count }, (_, n) => `new-${n}`);
      for (const name of names) {
        world.cluster.objects[name] = { configmaps };
        world.cluster.namespaceTimes[name] = world.bucket.now;
      }
      await run({}, { after: ageMs });
      await run();
      for (const name of names) delete world.cluster.objects[name];
      return run();
    }
    assert.deepEqual(
      [await deleted(1, 19), await deleted(2, 44), await deleted(2, 9, 13 * DAY)],
      ['', '', ''],
    );
    assert.deepEqual(
      [await deleted(1, 20), await deleted(2, 45), await deleted(2, 9, 14 * DAY)],
      Array(3).fill('loss b2'),
    );
  });

  test('if the pinned snapshot disappears, the backup before it is kept', async () => {
    const { run, kept, deleteSnapshot } = await begin({ rules: { ...rules, last: 3 } });
    await run();
    await run({ secrets: 0 });
    deleteSnapshot('b1');
    for (const _ of [3, 4, 5]) await run();
    assert.equal(kept(), 'b0 b1 b3 b4 b5');
  });
});

suite('a loss beside recent namespaces', () => {
  async function withoutShop(settings) {
    const scene = await begin(settings);
    const { world, run } = scene;
    for (const name of ['preview-1', 'preview-2']) world.createNamespace(name, SHOP);
    await run();
    world.deleteNamespace('shop');
    const next = async (after) => kindsOf(await world.backUp({ after }));
    assert.equal(await next(), 'loss b1');
    return { ...scene, next };
  }

  test('previews cure nothing, even once they are lasting, but the restored namespace does', async () => {
    const { world, next } = await withoutShop();
    assert.deepEqual([await next(), await next(15 * DAY)], ['loss b1', 'loss b1']);
    world.createNamespace('shop', SHOP);
    assert.equal(await next(), '');
  });

  test('a lasting namespace that was deleted before the loss cures nothing', async () => {
    const { world, run } = await begin({ rules: {} });
    world.createNamespace('old', { secrets: 1 });
    await run({}, { after: 15 * DAY });
    world.deleteNamespace('old');
    await run();
    assert.equal(await run({ secrets: 0 }), 'loss b2');
    world.createNamespace('old', { secrets: 40 });
    assert.equal(await run(), 'loss b2');
  });

  for (const isCountedByNamespace of [true, false])
    test(`a slow loss that began with a namespace is cured with that namespace${isCountedByNamespace ? '' : ', also across an upgrade'}`, async () => {
      const world = new World();
      const run = async () => kindsOf(await world.backUp());
      world.createNamespace('old', { secrets: 30 }, world.createdAt + 5 * DAY);
      const first = world.take();
      if (!isCountedByNamespace)
        world.edit(first.keys.proof('1'), ({ contents }) => delete contents.byNamespace);
      await world.end(first);
      world.deleteNamespace('old');
      assert.equal(await run(), '');
      Object.assign(world.cluster.objects.shop, { secrets: 30, persistentvolumeclaims: 0 });
      assert.equal(await run(), 'loss b1');
      Object.assign(world.cluster.objects.shop, SHOP);
      assert.equal(await run(), 'loss b1');
      world.createNamespace('old', { secrets: 30 });
      assert.equal(await run(), '');
    });

  test('previews that became too many to count during a slow loss cure nothing', async () => {
    const { world, run } = await begin({ shop: { secrets: 100 } });
    const previews = Array.from({ length: 400 }, (_, at) => `preview-${at}`);
    for (const name of previews) world.createNamespace(name, { secrets: 1 });
    await run({ secrets: 70 });
    assert.equal(await run({ secrets: 30 }), 'loss b1');
    for (const name of previews.slice(80)) world.deleteNamespace(name);
    assert.equal(await run(), 'loss b1');
  });

  test('previews that the loss has not touched need not stay for its cure', async () => {
    const { world, run } = await begin();
    world.createNamespace('preview', { secrets: 30 });
    await run();
    world.deleteNamespace('shop');
    assert.equal(kindsOf(await world.backUp()), 'loss b1');
    world.deleteNamespace('preview');
    world.createNamespace('shop', SHOP);
    assert.equal(await run(), '');
  });

  test('without counts by namespace, a cure needs the lost names, and starts no false loss', async () => {
    const { world } = await withoutShop();
    async function ofOlderBorder() {
      world.wait(HOUR);
      const one = world.take();
      world.edit(one.keys.proof('1'), ({ contents }) => delete contents.byNamespace);
      return kindsOf(await world.end(one));
    }
    assert.equal(await ofOlderBorder(), 'loss b1');
    world.createNamespace('shop', SHOP);
    assert.deepEqual([await ofOlderBorder(), await ofOlderBorder()], ['', '']);
  });

  test('a loss from before the counts by namespace is cured by the restored namespace', async () => {
    const { world, first, run } = await begin();
    world.edit(first.keys.proof('1'), ({ contents }) => delete contents.byNamespace);
    world.bucket.put('zones/prod/backups/retention.json', {});
    world.deleteNamespace('shop');
    assert.equal(kindsOf(await world.backUp()), 'loss b0');
    world.createNamespace('shop', SHOP);
    assert.equal(await run(), '');
  });

  test('a recent namespace with nearly everything must come back itself, and is lasting from then on', async () => {
    const { world, run } = await begin({ shop: { secrets: 10 }, rules: {} });
    world.createNamespace('new', SHOP);
    await run();
    await run({}, { after: 2 * DAY });
    world.deleteNamespace('new');
    assert.equal(await run(), 'loss b2');
    world.createNamespace('preview', SHOP);
    assert.equal(await run(), 'loss b2');
    world.createNamespace('new', SHOP);
    assert.equal(await run(), '');
    world.deleteNamespace('new');
    assert.equal(await run(), 'loss b5');
  });

  test('a name stays lasting through a restore of etcd, until no backup has the namespace', async () => {
    const { world, run } = await begin({ zone: 'zone03' });
    const names = async () =>
      (await world.assess()).record.tracking.histories.at(-1).contentCheck.lastingNamespaces;
    world.createNamespace('shop', SHOP);
    await world.restoreZone(await world.backUp());
    world.createNamespace('old', {}, world.createdAt);
    await run();
    world.deleteNamespace('old');
    await run();
    assert.deepEqual((await names()).toSorted(), ['kube-system', 'old', 'shop']);
    await run({}, { after: 2 * DAY });
    await run({}, { after: 2 * DAY });
    await run();
    assert.deepEqual((await names()).toSorted(), ['kube-system', 'shop']);
  });

  test('the counts by namespace fit into a payload, and are left out if a recent namespace does not fit', () => {
    function contentsWith(recent) {
      const world = new World();
      for (let at = 0; at < 900; at++)
        world.createNamespace(
          `namespace-${at}`,
          { secrets: 1 },
          world.bucket.now - (at < recent ? 0 : 20 * DAY),
        );
      return JSON.parse(world.bucket.objects.get(world.take().keys.proof('1')).text).contents;
    }
    const { byNamespace } = contentsWith(100);
    assert.equal(Object.values(byNamespace).filter(({ isRecent }) => isRecent).length, 100);
    assert.ok(JSON.stringify(contentsWith(100)).length < 25_000);
    assert.equal(contentsWith(400).byNamespace, undefined);
  });

  for (const isFromTheStart of [true, false])
    test(`too many previews to count, from ${isFromTheStart ? 'before' : 'after'} the loss, cure nothing`, async () => {
      const { world, run } = await begin();
      const previews = Array.from({ length: 400 }, (_, at) => `preview-${at}`);
      const createPreviews = () => previews.forEach((name) => world.createNamespace(name, { secrets: 1 }));
      if (isFromTheStart) createPreviews();
      await run();
      assert.equal(await run({ secrets: 0 }), 'loss b1');
      createPreviews();
      assert.equal(await run(), 'loss b1');
      for (const name of previews.slice(50)) world.deleteNamespace(name);
      assert.match(await run(), /loss b1/);
      createPreviews();
      assert.doesNotMatch(await run({ secrets: 40 }), /loss b1/);
    });
});

suite('a burst', () => {
  const lastThree = { ...rules, last: 3 };

  test('its end is no problem and pins nothing, but its last backup is kept for a week', async () => {
    const { world, run, kept } = await begin({ rules: lastThree });
    await run({}, { after: DAY });
    await run({ secrets: 400 });
    assert.equal(await run({ secrets: 40 }), '');
    assert.deepEqual((await world.assess()).record.pins, {});
    for (const after of [2 * DAY, 2 * DAY, 2 * DAY]) await run({}, { after });
    assert.equal(kept(), 'b2 b4 b5 b6');
    await run({}, { after: DAY });
    assert.equal(kept(), 'b5 b6 b7');
  });

  test('it does not hide that other content is lost, repaired and lost again', async () => {
    const { world, run } = await begin({ rules: {} });
    await run({}, { after: 2 * DAY });
    await run({ secrets: 400 });
    assert.equal(await run({ secrets: 40 }), '');
    assert.equal(await run({ configmaps: 0 }), 'loss b3');
    await world.acknowledge('b3');
    await run({ configmaps: 30 });
    assert.equal(await run({ configmaps: 0 }), 'loss b5');
  });

  test('its last backup is kept for no longer if backups stop, and the record forgets it once it is deleted', async () => {
    const { world, run } = await begin({ rules: lastThree });
    const keptForBurst = async () =>
      planDeletions(await world.assess(), rules).keep.filter(({ backup }) => backup === 'b2');
    await run({}, { after: DAY });
    await run({ secrets: 400 });
    await run({ secrets: 40 });
    world.wait(7 * DAY - HOUR);
    assert.deepEqual(await keptForBurst(), [{ backup: 'b2', because: ['last of a burst'] }]);
    world.wait(2 * HOUR);
    assert.deepEqual(await keptForBurst(), []);
    // The rules keep b2 until b5 is taken.
    for (const _ of [4, 5, 6]) await run();
    assert.deepEqual((await world.assess()).record.tracking.histories[0].contentCheck.bursts, []);
  });

  for (const [what, { quietMs = DAY, riseMs = HOUR, left = 40 }, problem] of [
    ['between daily backups', { riseMs: 25 * HOUR }, ''],
    ['that may have lasted for days', { riseMs: 27 * HOUR }, 'loss b2'],
    ['on the first day', { quietMs: 20 * HOUR }, 'loss b2'],
    ['that ends below the earlier count', { left: 25 }, 'loss b2'],
  ] as const)
    test(`a rise and fall ${what} is ${problem ? 'a' : 'no'} loss`, async () => {
      const { run } = await begin({ rules: lastThree });
      await run({}, { after: quietMs });
      await run({ secrets: 400 }, { after: riseMs });
      assert.equal(await run({ secrets: left }), problem);
    });

  test('the repair of an acknowledged loss is no burst, but a second acknowledgement silences one that recurs', async () => {
    const { world, run } = await begin({ rules: {} });
    await run({}, { after: 2 * DAY });
    for (const backup of ['b1', 'b3']) {
      assert.equal(await run({ secrets: 0 }), `loss ${backup}`);
      await world.acknowledge(backup);
      assert.equal(await run({ secrets: 40 }), '');
    }
    assert.equal(await run({ secrets: 0 }), '');
  });

  for (const [what, lose] of Object.entries({
    'content from two days ago': async ({ run }) => {
      await run({ secrets: 100 }, { after: 2 * DAY });
      await run({}, { after: 2 * DAY });
      await run();
      return { had: 100, has: 0 };
    },
    'content that went slowly': async ({ run }) => {
      await run({ secrets: 100 }, { after: 2 * DAY });
      await run({}, { after: 2 * DAY });
      await run({ secrets: 55 });
      return { had: 100, has: 50 };
    },
    'content whose fullest backups are gone': async ({ run, deleteSnapshot }) => {
      await run({ secrets: 100 }, { after: 2 * DAY });
      await run({}, { after: 2 * DAY });
      await run({ secrets: 55 });
      ['b1', 'b2'].forEach(deleteSnapshot);
      return { had: 55, has: 50 };
    },
  }))
    test(`after the acknowledged loss of ${what} is repaired, half of it is a loss again at once`, async () => {
      const scene = await begin({ shop: { ...SHOP, secrets: 0 }, rules: { last: 9 } });
      const { world, run } = scene;
      const { had, has } = await lose(scene);
      assert.match(await run({ secrets: has }), /^loss b[23]$/);
      await world.acknowledge((await world.assess()).problems[0].backup);
      assert.equal(await run({ secrets: had }), '');
      assert.equal(await run({ secrets: Math.floor(had / 2) }), 'loss b5');
    });

  test('an acknowledgement silences a recurring burst, even if lasting content was lost with it', async () => {
    const { world, run } = await begin({ rules: { last: 9 } });
    await run({}, { after: 2 * DAY });
    await run({ secrets: 0 });
    await world.acknowledge('b1');
    await run({ secrets: 40 });
    assert.equal(await run({ secrets: 0, deployments: 0 }), 'loss b3');
    await world.acknowledge('b3');
    await run({ secrets: 40, deployments: 4 });
    assert.equal(await run({ secrets: 0 }), '');
  });

  test('one acknowledgement silences a burst that the first backup has caught', async () => {
    const { world, run } = await begin({ shop: { ...SHOP, secrets: 400 }, rules: {} });
    assert.equal(await run({ secrets: 40 }), 'loss b0');
    await world.acknowledge('b0');
    await run({ secrets: 400 }, { after: DAY });
    assert.equal(await run({ secrets: 40 }), '');
  });

  test('a fall that raised no alarm after a restore does not make its return the usual level', async () => {
    const { world, run, first } = await begin({ zone: 'zone03', rules: {} });
    await world.restoreZone(first);
    await run();
    await run({}, { after: 2 * DAY });
    assert.equal(await run({ 'example.com/databases': 0 }), '');
    await run({ 'example.com/databases': 15 }, { after: 8 * DAY });
    assert.equal(await run({ 'example.com/databases': 0 }), '');
  });

  test('one acknowledgement silences a burst that began on the first day', async () => {
    const { world, run } = await begin({ rules: {} });
    await run({ secrets: 400 });
    assert.equal(await run({ secrets: 40 }), 'loss b1');
    await world.acknowledge('b1');
    await run({ secrets: 400 }, { after: DAY });
    assert.equal(await run({ secrets: 40 }), '');
  });
});

suite('an acknowledgement', () => {
  test('of a loss takes no answer, and leaves the pin and a restore alone', async () => {
    const { world, run, first, problems } = await begin();
    await assert.rejects(world.acknowledge('b0'), { type: 'Conflict', message: /kept for no problem/ });
    await run({ secrets: 0 });
    await assert.rejects(world.acknowledge('b0', 'copy'), /leave out --copy/);
    await world.acknowledge('b0');
    assert.deepEqual(
      [await problems(), (await world.assess()).record.pins.b0.actor],
      ['', 'the content check'],
    );
    await run({}, { cluster: world.restored(first) });
    await assert.rejects(world.acknowledge('b1'), /specify --restored or --copy/);
    assert.match(
      (await world.assess()).problems[0].text,
      /acknowledge prod b1 --restored".* use --copy instead$/,
    );
  });

  for (const isInPlace of [false, true])
    test(`of a copy on ${isInPlace ? 'the same' : 'other'} addresses keeps the original, and reports the copy's next backup`, async () => {
      const { world, run, first, latest, problems } = await begin();
      const cluster = (world.copy = world.restored(first, { isInPlace }));
      await run({}, { cluster });
      await world.acknowledge('b0', 'copy');
      assert.deepEqual([await problems(), await latest()], ['', 'b0']);
      assert.deepEqual([await run({}, { cluster }), await latest()], ['two clusters b2', 'b0']);
      await world.acknowledge('b2', 'copy');
      assert.deepEqual([await run(), await latest()], ['', 'b3']);
    });

  test('of a restore holds although the original is backed up again', async () => {
    const { world, run, first, latest } = await begin();
    [world.copy, world.cluster] = [world.cluster, world.restored(first)];
    await run();
    await world.acknowledge('b0', 'restored');
    assert.equal(await latest(), 'b1');
    assert.deepEqual([await run({}, { cluster: world.copy }), await latest()], ['two clusters b2', 'b1']);
  });

  test('"pin" still answers "restored", as scripts expect, and an answer corrects that', async () => {
    const { world, run, first, latest } = await begin();
    await run({}, { cluster: world.restored(first) });
    await world.pin('b0');
    assert.equal(await latest(), 'b1');
    for (const [answer, expected] of [
      ['copy', 'b0'],
      ['restored', 'b1'],
      ['copy', 'b0'],
      ['copy', 'b0'],
    ]) {
      await world.acknowledge('b0', answer);
      assert.equal(await latest(), expected, answer);
    }
    assert.equal(await run(), '');
  });

  test('can choose the other of two clusters, and keeps the last backup of the first', async () => {
    const { world, run, first, latest, kept } = await begin();
    const original = world.cluster;
    world.cluster = world.restored(first);
    await run();
    await world.acknowledge('b0', 'restored');
    await run({}, { cluster: original });
    await run();
    await world.acknowledge('b2', 'restored');
    assert.equal(await latest(), 'b2');
    world.cluster = original;
    assert.deepEqual([await run(), kept()], ['', 'b0 b2 b3 b4']);
  });

  for (const [answer, order, expected] of [
    ['copy', ['b0', 'b1'], 'b0'],
    ['copy', ['b1', 'b0'], 'b0'],
    ['restored', ['b1', 'b0'], 'b2'],
  ] as const)
    test(`of two restores in a row as "${answer}", for ${order.join(' and ')}, makes ${expected} latest`, async () => {
      const { world, run, first, latest, problems } = await begin();
      for (const bump of [1e9, 2e9])
        await run({}, { cluster: world.restored(first, { isInPlace: true, bump }) });
      for (const backup of order) await world.acknowledge(backup, answer);
      assert.deepEqual([await problems(), await latest()], ['', expected]);
    });

  test('of a loss leaves another loss open', async () => {
    const { world, run, problems } = await begin();
    await run({ secrets: 0 });
    assert.equal(await run({ deployments: 0 }), 'loss b0, loss b1');
    await world.acknowledge('b1');
    assert.equal(await problems(), 'loss b0');
  });

  test('of a restore leaves a loss in the restored etcd and a later restore open', async () => {
    const { world, run, first, problems } = await begin();
    world.cluster = world.restored(first, { isInPlace: true });
    await run();
    await run({ secrets: 0 });
    world.cluster = world.restored(world.backups.get('b2'), { isInPlace: true, bump: 2e9 });
    assert.equal(await run(), 'restore b0, loss b1, restore b2');
    await world.acknowledge('b0', 'restored');
    assert.equal(await problems(), 'loss b1, restore b2');
  });

  test('of two rehearsals that name the same backup ends both problems', async () => {
    const { world, run, first, problems, latest } = await begin();
    await run({}, { cluster: world.restored(first) });
    assert.equal(await run({}, { cluster: world.restored(first) }), 'restore b0, restore b0');
    await world.acknowledge('b0', 'copy');
    assert.deepEqual([await problems(), await latest()], ['', 'b0']);
  });

  test('of a rehearsal does not undo the answer for the recovery that followed it', async () => {
    const { world, run, first, problems, latest } = await begin();
    for (const _ of [1, 2]) await run({}, { cluster: world.restored(first) });
    await world.acknowledge('b1', 'restored');
    assert.deepEqual([await problems(), await latest()], ['restore b0', 'b2']);
    await world.acknowledge('b0', 'copy');
    assert.deepEqual([await problems(), await latest()], ['', 'b2']);
  });

  test('of a recovery, and of the old etcd as a copy, leaves the cluster its backups from before the recovery', async () => {
    const { world, run, first } = await begin();
    const own = async () => (await world.assess()).own.map(({ backup }) => backup).join(' ');
    [world.copy, world.cluster] = [world.cluster, world.restored(first)];
    await run();
    await world.acknowledge('b0', 'restored');
    assert.equal(await own(), 'b1 b0');
    await run({}, { cluster: world.copy });
    assert.match(
      (await world.assess()).problems[0].text,
      /no longer backed up, run "zonewright etcd acknowledge prod b2 --copy".* --restored instead$/,
    );
    await world.acknowledge('b2', 'copy');
    assert.equal(await own(), 'b1 b0');
  });

  test('of a restore on the same addresses pins no further backup, and holds although the old etcd is backed up again', async () => {
    const { world, run, first, latest } = await begin();
    [world.copy, world.cluster] = [world.cluster, world.restored(first, { isInPlace: true })];
    await run();
    await world.acknowledge('b0', 'restored');
    assert.deepEqual(Object.keys((await world.assess()).record.pins), ['b0']);
    assert.deepEqual([await run({}, { cluster: world.copy }), await latest()], ['two clusters b2', 'b1']);
  });

  for (const [backup, answer, expected] of [
    ['b1', 'copy', 'b1'],
    ['b0', 'restored', 'b2'],
  ])
    test(`of ${backup} as "${answer}", after an acknowledged restore and a second restore, makes ${expected} latest`, async () => {
      const { world, run, first, latest } = await begin();
      await run({}, { cluster: world.restored(first, { isInPlace: true }) });
      await world.acknowledge('b0', 'restored');
      await run({}, { cluster: world.restored(first, { isInPlace: true, bump: 2e9 }) });
      await world.acknowledge(backup, answer);
      assert.equal(await latest(), expected);
    });

  test('of a copy after a restore goes back to the restored etcd, whose next backup is no problem', async () => {
    const { world, run, first, latest } = await begin();
    world.cluster = world.restored(first, { isInPlace: true });
    await run();
    await world.acknowledge('b0', 'restored');
    await run({}, { cluster: world.restored(first, { isInPlace: true, bump: 2e9 }) });
    await world.acknowledge('b1', 'copy');
    assert.deepEqual([await run(), await latest()], ['', 'b3']);
  });

  test('can choose the other of two clusters after a further etcd has taken over', async () => {
    const { world, run, first, latest } = await begin({ rules: { last: 9 } });
    const cluster = (world.copy = world.restored(first));
    await run({}, { cluster });
    await run();
    assert.equal(await run({}, { cluster }), 'two clusters b1');
    await run({}, { cluster: world.restored(first, { isInPlace: true }) });
    assert.equal(await latest(), 'b4');
    await world.acknowledge('b1', 'restored');
    assert.equal(await latest(), 'b3');
  });

  test("of the second cluster keeps the original's last backup with the backup that is pinned already", async () => {
    const { world, run, first } = await begin();
    await run({}, { cluster: world.restored(first) });
    assert.equal(await run(), 'two clusters b1');
    await world.acknowledge('b1', 'restored');
    const assessment = await world.assess();
    assert.deepEqual(Object.keys(assessment.record.pins), ['b0', 'b1']);
    const { because } = planDeletions(assessment, rules).keep.find(({ backup }) => backup === 'b2');
    assert.ok(because.includes('kept with b0'));
  });

  test('as a copy changes nothing once no backup of the other etcd is left', async () => {
    const { world, run, first, latest, problems } = await begin();
    const cluster = world.restored(first);
    await run({}, { cluster });
    await run();
    await world.acknowledge('b1', 'restored');
    await world.unpin('b0');
    for (const name of ['b0', 'b2']) world.deleteFolder(name);
    await run({}, { cluster });
    await world.acknowledge('b1', 'copy');
    assert.deepEqual([await problems(), await latest()], ['', 'b3']);
  });

  test('can choose the other of two clusters although each run of the first was killed', async () => {
    const { world, run, first, latest, problems, kept } = await begin();
    world.take(world.restored(first));
    await world.acknowledge('b0', 'restored');
    await world.unpin('b0');
    assert.equal(await run(), 'two clusters b2');
    await world.acknowledge('b2', 'restored');
    assert.deepEqual([await problems(), await latest()], ['', 'b2']);
    for (let runs = 0; runs < 3; runs++) await run({}, { after: 10 * DAY });
    assert.match(kept(), /\bb1\b/, 'the last backup of the displaced etcd stays');
  });

  test('can choose the other of two clusters after the backups of the first were deleted', async () => {
    const { world, run, first, latest } = await begin();
    await run({}, { cluster: world.restored(first) });
    await world.acknowledge('b0', 'restored');
    await world.unpin('b0');
    await run();
    world.deleteFolder('b1');
    await world.acknowledge('b2', 'restored');
    assert.equal(await latest(), 'b2');
  });

  test('of a recovery leaves the backups of an earlier rehearsal those of a copy', async () => {
    const { world, run, first } = await begin({ rules: { last: 9 } });
    await run({}, { cluster: world.restored(first) });
    await world.acknowledge('b0', 'copy');
    await run();
    await run({}, { cluster: world.restored(first) });
    await world.acknowledge('b2', 'restored');
    const { own } = await world.assess();
    assert.deepEqual(
      own.map(({ backup }) => backup),
      ['b3', 'b2', 'b0'],
    );
  });

  test('can correct an answer after the original has been restored in place', async () => {
    const { world, run, first, latest } = await begin({ rules: { last: 9 } });
    await run({}, { cluster: world.restored(first) });
    await world.acknowledge('b0', 'copy');
    await run();
    await run({}, { cluster: world.restored(first, { isInPlace: true }) });
    await world.acknowledge('b0', 'restored');
    assert.equal(await latest(), 'b1');
  });

  test('knows no copy of a zone', async () => {
    const { world, run, first, problems } = await begin({ zone: 'zone03' });
    world.cluster = world.restored(first);
    await run();
    assert.match((await world.assess()).problems[0].text, /--restored"$/);
    await assert.rejects(world.acknowledge('b0', 'copy'), /has only one etcd/);
    await world.acknowledge('b0', 'restored');
    assert.equal(await problems(), '');
  });
});

suite('restores and copies', () => {
  const at = (hours, revision, raftIndex, more) => {
    const time = new Date(hours * HOUR).toISOString();
    return { startedAt: time, readFrom: time, readUntil: time, clusterId: '1', revision, raftIndex, ...more };
  };
  for (const [what, later, why] of [
    ['an idle etcd', at(2, 9_000, 9_000)],
    ['a busy etcd', at(2, 2e9, 2e9)],
    ['a member that applies late', at(2, 14_000, 9_000)],
    ['a member whose log is behind', at(2, 9_000, 4_000)],
    ['a member without a quorum', at(2, 10, 10, { mayLag: true })],
    ['a run that overlaps', at(2, 10, 10, { readFrom: at(1).readFrom })],
    ['a busy month without a Raft index', at(700, 2e9)],
    ['a busy hour without a Raft index', at(2, 1e7)],
    ['another cluster id', at(2, 9_000, 9_000, { clusterId: '2' }), /cluster id/],
    ['a lower revision', at(2, 8_999, 9_000), /fell from 9000 to 8999/],
    ['more revisions than entries', at(2, 14_001, 9_000), /jumped/],
    ['a bump without a Raft index', at(2, 1e9), /jumped/],
    ['a shorter log', at(2, 9_000, 3_999), /Raft log/],
  ] as const)
    test(`${what} ${why ? 'begins a history' : 'continues its history'}`, () => {
      for (const pair of [
        [at(1, 9_000, 9_000), later],
        [later, at(1, 9_000, 9_000)],
      ])
        assert.match(whyOtherHistory(...pair) ?? '', why ?? /^$/);
    });

  for (const zone of ['prod', 'zone03'])
    test(`a restore of ${zone} in place is a problem, and is latest at once`, async () => {
      const { world, run, first, kept, latest } = await begin({ zone });
      await run();
      world.cluster = world.restored(first, { isInPlace: true });
      assert.deepEqual(
        [await run(), await run(), kept(), await latest()],
        ['restore b1', 'restore b1', 'b1 b3', 'b3'],
      );
      assert.partialDeepStrictEqual(await world.assess(), {
        warnings: [],
        own: [{ backup: 'b3' }, { backup: 'b1' }],
      });
      await world.unpin('b1');
      assert.deepEqual([await run(), kept()], ['', 'b4']);
    });

  for (const [how, act, expected] of [
    ['when it is acknowledged', ({ world }) => world.pin('b0'), 'b2'],
    ['after a day', ({ run }) => run({}, { after: 2 * HOUR }), 'b3'],
    [
      'if the original has no backup left',
      ({ run, deleteSnapshot }) => deleteSnapshot('b0') && run({}, { after: 0 }),
      'b3',
    ],
  ] as const)
    test(`a recovery on other addresses takes over ${how}`, async () => {
      const scene = await begin();
      const { world, run, first, latest } = scene;
      world.cluster = world.restored(first);
      await run({}, { after: 3 * DAY });
      assert.deepEqual([await run({}, { after: 23 * HOUR }), await latest()], ['restore b0', 'b0']);
      await world.pin('b2');
      assert.equal(await latest(), 'b0');
      await act(scene);
      const { own, record } = await world.assess();
      assert.deepEqual([own[0].backup, record.findings.length], [expected, 1]);
    });

  test('a second recovery keeps the last backup of the first', async () => {
    const { world, run, first, kept } = await begin();
    for (const _ of [1, 2]) {
      world.cluster = world.restored(first);
      await run();
    }
    await world.unpin('b0');
    assert.deepEqual([await run(), kept()], ['', 'b1 b3']);
  });

  for (const [what, how] of Object.entries({
    'different addresses': {},
    'the same addresses': { isInPlace: true },
    'the same addresses and no bump': { isInPlace: true, bump: 0 },
  }))
    test(`two live clusters with ${what} are a problem while the copy is backed up`, async () => {
      const { world, run, first, kept, latest } = await begin();
      const cluster = (world.copy = world.restored(first, how));
      await run({}, { cluster });
      assert.equal(await run(), 'two clusters b1');
      assert.match(
        (await world.assess()).problems[0].text,
        /^prod: two live clusters.* b1 of the other cluster/,
      );
      for (const _ of [1, 2]) {
        await run({}, { after: 2 * DAY });
        assert.equal(await run({}, { cluster, after: 2 * DAY }), 'two clusters b1');
      }
      assert.deepEqual([kept(), await latest()], ['b0 b1 b5 b6', 'b5']);
      await world.pin('b1');
      assert.equal(await run(), '');
      assert.equal(await run({}, { cluster }), 'two clusters b8');
      await world.pin('b8');
      await run({ secrets: 0 });
      assert.equal(
        await run({}, { cluster }),
        'loss b7, two clusters b10',
        "the copy's Secrets cure nothing",
      );
    });

  test('an old member that comes back days after a recovery does not become latest', async () => {
    const { world, run, first, latest } = await begin();
    [world.copy, world.cluster] = [world.cluster, world.restored(first)];
    await run();
    await world.pin('b0');
    await run({}, { after: 2 * DAY });
    assert.deepEqual([await run({}, { cluster: world.copy }), await latest()], ['two clusters b3', 'b2']);
    assert.equal(await run({}, { cluster: world.copy, after: 2 * DAY }), 'two clusters b3, restore b2');
  });

  for (const [what, { hasSafetyBackup = true, secrets = 40, releases }, expected] of [
    ['its safety backup', {}, 'b0 b2 b3'],
    ['the last backup, without a safety backup', { hasSafetyBackup: false }, 'b0 b1 b2'],
    ['the last backup too, if the safety backup shows a loss', { secrets: 0 }, 'b0 b1 b2 b3'],
    ['no safety backup that a user has released', { releases: 'b2' }, 'b0 b3'],
  ] as const)
    test(`"etcd restore" is no problem, and keeps ${what}`, async () => {
      const { world, run, first, kept } = await begin({ zone: 'zone03' });
      await world.pin('b0');
      await run();
      world.cluster.objects.shop.secrets = secrets;
      await world.restoreZone(first, { hasSafetyBackup });
      if (releases) await world.unpin(releases);
      assert.deepEqual([await run(), kept()], ['', expected]);
    });

  test('the rollback of "etcd restore" is no problem either', async () => {
    const { world, run, first, latest } = await begin({ zone: 'zone03' });
    const { cluster } = world;
    await world.restoreZone(first);
    await run();
    assert.deepEqual([await run({}, { cluster }), await latest()], ['', 'b3']);
  });

  test('a backup that is imported from before a restore changes nothing', async () => {
    const { world, run, first, latest } = await begin({ zone: 'zone03' });
    const objects = world.bucket.below(first.folder);
    await world.restoreZone(first, { hasSafetyBackup: false });
    await run();
    await world.unpin('b0');
    for (const _ of [2, 3]) await run();
    for (const object of objects) world.bucket.objects.set(object.key, object);
    assert.deepEqual([await latest(), await run()], ['b3', '']);
  });

  test('after a restore, a fall from a level that has not settled pins a backup without an alarm', async () => {
    const { world, run, first, kept } = await begin({ zone: 'zone03' });
    await world.restoreZone(first);
    await run();
    assert.deepEqual([await run({ configmaps: 10 }), kept()], ['', 'b0 b1 b2 b3']);
    assert.equal(await run({ persistentvolumeclaims: 0 }), 'loss b3');
    assert.equal(
      await run({ deployments: 0, 'example.com/databases': 0 }, { after: DAY }),
      'loss b3, loss b4',
    );
  });
});

suite('keys', () => {
  test('an overwritten key file is a problem until the saved key is back, and its backups displace no others', async () => {
    const { world, run, kept, problems } = await begin({ rules: { ...rules, last: 2 } });
    await run();
    world.keyFile = ['other', 'another'];
    assert.equal(await problems(), 'not restorable b1');
    assert.deepEqual([await run(), await run(), await run(), kept()], ['key', 'key', 'key', 'b0 b1 b3 b4']);
    world.keyFile = ['key-0'];
    assert.equal(await problems(), 'not restorable b4, key');
    assert.equal(await run(), '');
  });

  test('the first backup must have the key that was attached', async () => {
    const world = Object.assign(new World(), { keyFile: ['other'] });
    assert.equal(kindsOf(await world.backUp()), 'key');
    world.attach(['other']);
    assert.equal(kindsOf(await world.assess()), '');
  });

  test('two machines with different first keys raise no alarm, and keep a bounded number of backups', async () => {
    const { world, run, kept } = await begin();
    for (let turn = 1; turn < 7; turn++) {
      world.keyFile = turn % 2 ? ['new', 'spare', 'key-0'] : ['key-0'];
      assert.equal(await run(), '');
    }
    assert.equal(kept(), 'b0 b1 b5 b6');
  });

  test('an encrypted backup ends the problem of an unencrypted backup, also on a machine with another key', async () => {
    const { world, run, problems } = await begin({ rules: {} });
    world.keyFile = [];
    assert.equal(await run(), 'key');
    world.keyFile = ['key-0'];
    await run();
    world.keyFile = ['other'];
    assert.equal(await problems(), 'not restorable b2');
  });

  test('turning encryption on does not keep a readable backup', async () => {
    const { world, run, kept } = await begin({ zone: 'zone03' });
    world.keyFile = ['key-0'];
    assert.deepEqual([await run(), kept()], ['', 'b1']);
  });
});

suite('the bucket', () => {
  for (const [state, damage] of [
    ['missing', { versionId: 'other', isCurrent: false }],
    ['missing', { versionId: 'null', isCurrent: false }],
    ['missing', { bytes: 7 }],
    ['archived', { isArchived: true }],
  ] as const)
    test(`a snapshot with ${JSON.stringify(damage)} is ${state}, displaces no backup, and expires`, async () => {
      const { world, run, kept, latest, problems } = await begin({ rules: { ...rules, last: 2 } });
      await run();
      Object.assign(world.bucket.objects.get(world.backups.get('b1').record.key), damage);
      assert.deepEqual(
        [(await world.assess()).backups[0].state, await latest(), await problems()],
        [state, 'b0', 'not restorable b1'],
      );
      assert.deepEqual([await run(), kept()], ['', 'b0 b1 b2']);
      assert.match((await world.assess()).warnings[0], /^b1 cannot be restored: [^.]*$/);
      assert.deepEqual([await run(), kept()], ['', 'b2 b3']);
    });

  test('a snapshot from before the bucket was versioned is missing below a delete marker', async () => {
    const { world, first, problems } = await begin();
    world.edit(first.keys.record, (record) => (record.versionId = 'null'));
    world.edit(first.keys.proof('1'), ({ object }) => (object.versionId = 'null'));
    const snapshot = Object.assign(world.bucket.objects.get(first.record.key), { versionId: 'null' });
    assert.equal(await problems(), '');
    snapshot.isCurrent = false;
    assert.deepEqual(
      [(await world.assess()).backups[0].state, await problems()],
      ['missing', 'not restorable b0'],
    );
  });

  test("the deletion of the newest backup's whole folder is a problem", async () => {
    const { world, run, problems } = await begin({ rules: {} });
    await run();
    for (const { key } of world.bucket.below(world.backups.get('b1').folder))
      world.bucket.objects.delete(key);
    assert.equal(await problems(), 'not restorable b1');
  });

  test('a backup without a proof is a problem only after its time limit', async () => {
    const { world, problems } = await begin();
    world.begin();
    world.wait(2 * DAY);
    world.upload(world.begin());
    world.wait(4 * HOUR);
    assert.equal(await problems(), '');
    world.begin();
    assert.equal(await problems(), 'not restorable b2');
  });

  test('a hidden backup displaces no other, because a lifecycle rule may delete it', async () => {
    const { world, run, kept } = await begin({ rules: { ...rules, last: 2 } });
    await run();
    for (const object of world.bucket.below(world.backups.get('b1').folder)) object.isCurrent = false;
    assert.deepEqual([await run(), kept()], ['', 'b0 b1 b2']);
    assert.match((await world.assess()).warnings.join(), /^delete markers hide 1 backups/);
  });

  test('an unreadable retention record is a problem, but does not hide latest', async () => {
    const { world, latest, problems } = await begin();
    world.bucket.put('zones/prod/backups/retention.json', { pins: 7 });
    assert.deepEqual([await problems(), await latest()], ['not checked', 'b0']);
  });

  test('a new cluster under the name inherits the pins, but not the problems', async () => {
    const { world, run, kept, problems } = await begin();
    await run({ secrets: 0 });
    world.createdAt = world.bucket.now;
    world.attach(['new']);
    assert.deepEqual([await problems(), await run({ configmaps: 0 }), kept()], ['', '', 'b0 b1 b2']);
  });
});

test('an upgrade raises no alarm about what happened before it, but keeps those backups', async () => {
  const world = Object.assign(new World({ rules }), { isOldRelease: true });
  const take = () => world.prove(world.upload(world.begin()));
  world.attach(['key-0']);
  world.cluster = world.restored(take());
  take();
  world.keyFile = ['other'];
  take();
  world.cluster.objects.shop = { 'example.com/exports': 20 };
  take();
  assert.deepEqual([kindsOf(await world.assess()), (await world.assess()).latest.backup], ['', 'b3']);
  world.isOldRelease = false;
  assert.equal(kindsOf(await world.backUp({ after: MINUTE })), '');
  assert.deepEqual(
    world.stored.map(({ name }) => name),
    ['b0', 'b1', 'b2', 'b4'],
  );
  world.cluster.objects.shop = {};
  assert.equal(kindsOf(await world.backUp()), '', 'the first counts may have been taken during a burst');
});
