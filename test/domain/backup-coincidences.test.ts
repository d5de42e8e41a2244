/** The assessment when two things go wrong at once, or when two releases take the backups. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { DAY, HOUR } from '../../domain/durations.ts';
import { planDeletions } from '../../domain/etcd/assessment.ts';
import { begin, kindsOf, ONLY_NEWEST } from './backup-model/scene.ts';
import { World } from './backup-model/world.ts';

const LAST_THREE = { ...ONLY_NEWEST, last: 3 };
const pinsOf = async (world) => Object.keys((await world.assess()).record.pins).join(' ');
const textOf = async (world) => (await world.assess()).problems.map(({ text }) => text).join('\n');

const CHANGES = {
  'a loss': ({ world }) => (world.cluster.objects.shop.secrets = 20),
  'a restore': ({ world, first }) => (world.cluster = world.restored(first, { isInPlace: true })),
  'a rotation of the key': ({ world }) => (world.keyFile = ['new', 'key-0']),
};

suite('a snapshot disappears', () => {
  for (const [what, change] of Object.entries(CHANGES))
    for (const isBefore of [true, false])
      test(`${isBefore ? 'before' : 'after'} ${what}, and the backup before it is kept`, async () => {
        const scene = await begin({ rules: LAST_THREE });
        const { world, run, kept, deleteSnapshot } = scene;
        await run();
        if (isBefore) deleteSnapshot('b1');
        change(scene);
        await run();
        const { keep } = planDeletions(await world.assess(), ONLY_NEWEST);
        const actor = what === 'a loss' ? 'the content check' : 'the backup check';
        assert.deepEqual(keep.slice(1), [
          { backup: isBefore ? 'b0' : 'b1', because: [`pinned by ${actor}`] },
        ]);
        deleteSnapshot('b1');
        for (const _ of [3, 4, 5]) await run();
        assert.equal(kept(), isBefore ? 'b0 b3 b4 b5' : 'b0 b1 b3 b4 b5');
      });

  test('during a slow loss, and the fullest backup that is left takes its place', async () => {
    const { run, kept, deleteSnapshot } = await begin({ shop: { secrets: 100 } });
    await run({ secrets: 80 });
    deleteSnapshot('b0');
    assert.deepEqual([await run({ secrets: 60 }), kept()], ['', 'b1 b2']);
    assert.equal(await run({ secrets: 50 }), 'loss b1');
  });

  test('and no backup has what was lost, so none is pinned', async () => {
    const { run, deleteSnapshot } = await begin({ shop: { secrets: 10 }, rules: {} });
    await run({ secrets: 40 });
    await run({}, { after: DAY });
    ['b1', 'b2'].forEach(deleteSnapshot);
    assert.equal(await run({ secrets: 10 }), '');
  });

  for (const [missing, problem, expected] of [
    [['b1'], 'restore b0', 'b1'],
    [['b0', 'b1'], 'restore b1', 'b2'],
  ])
    test(`from ${missing.join(' and ')}, before a recovery on other addresses`, async () => {
      const { world, run, first, deleteSnapshot } = await begin({ rules: {} });
      await run();
      missing.forEach(deleteSnapshot);
      world.cluster = world.restored(first);
      assert.ok((await run()).endsWith(problem));
      assert.equal((await world.assess()).own[0].backup, expected);
      await run();
      assert.equal((await world.assess()).backups[0].ofCopy, expected === 'b1' || undefined);
    });

  test('with its whole folder, before "etcd restore" or the backup of a copy', async () => {
    const zone = await begin({ zone: 'zone03' });
    await zone.world.restoreZone(zone.first, { hasSafetyBackup: false });
    zone.world.deleteFolder('b0');
    assert.equal(await zone.run(), '');
    const { world, run, first } = await begin();
    await run({}, { cluster: world.restored(first) });
    world.deleteFolder('b1');
    assert.equal(await run(), 'restore b0');
  });

  test('with its whole folder after a burst, which is then reported once but not when it recurs', async () => {
    const { world, run } = await begin({ rules: LAST_THREE });
    await run({}, { after: 2 * DAY });
    await run({ secrets: 400 });
    assert.equal(await run({ secrets: 40 }), '');
    await run({}, { after: 8 * DAY });
    for (const backup of ['b3', 'b4']) world.deleteFolder(backup);
    assert.equal(await run(), 'loss b2');
    await world.acknowledge('b2');
    await run({}, { after: 2 * DAY });
    await run({ secrets: 400 });
    assert.equal(await run({ secrets: 40 }), '');
  });

  test('from the only backup of a key, which is pinned in place of a backup of another key', async () => {
    const { world, run, deleteSnapshot } = await begin();
    world.attach(['second']);
    await run();
    deleteSnapshot('b1');
    world.attach(['third']);
    assert.match(await textOf(world), /b1, cannot be restored: its snapshot is not in the bucket/);
    await run();
    assert.equal(await pinsOf(world), 'b0 b1');
  });
});

suite('backups that do not count', () => {
  for (const [state, spoil] of Object.entries({
    abandoned: (world, { keys }) => world.bucket.put(keys.rolledBack, {}),
    damaged: (world, { keys }) => world.edit(keys.proof('1'), (proof) => (proof.verdict = 'not proven')),
    unreadable: (world, { keys }) => world.bucket.put(keys.proof('2'), {}),
  }))
    test(`a backup that is ${state} shows neither a restore nor a change of key`, async () => {
      const { world, first, deleteSnapshot, problems } = await begin();
      world.keyFile = ['other'];
      spoil(world, world.take(world.restored(first)));
      world.keyFile = ['key-0'];
      deleteSnapshot('b1');
      assert.deepEqual([(await world.assess()).backups[0].state, await pinsOf(world)], [state, '']);
      assert.equal(await problems(), state === 'abandoned' ? '' : 'not restorable b1');
    });

  for (const [what, add] of Object.entries({
    'a safety backup': (world) => world.prove(world.upload(world.begin({ safety: true }))),
    'a backup that is dated in the future': (world) => world.take() && (world.bucket.now -= 5_001),
  }))
    test(`${what} does not hide that the newest backup is gone`, async () => {
      const { world, problems, deleteSnapshot } = await begin();
      deleteSnapshot('b0');
      add(world);
      assert.equal(await problems(), 'not restorable b0');
    });

  test('a date that S3 corrects later does not make the newest backup look deleted', async () => {
    const { world, first, problems } = await begin();
    world.bucket.objects.get(first.keys.claim).modifiedAt = new Date(first.at - HOUR);
    assert.equal(await problems(), '');
  });

  test('an unreadable proof no longer counts once a user has deleted it', async () => {
    const { world, first, problems } = await begin();
    world.bucket.put(first.keys.proof('2'), {});
    world.bucket.objects.get(first.keys.proof('2')).isCurrent = false;
    assert.deepEqual([await problems(), (await world.assess()).warnings], ['', []]);
  });

  test("a clock that is behind S3's does not make the newest backup look deleted", async () => {
    const { world, problems } = await begin();
    world.bucket.now -= HOUR;
    assert.equal(await problems(), '');
  });

  test('a slow run that ends last does not hide the deletion of a later backup, and a wrong date does not last', async () => {
    for (const [after, problem] of [
      [HOUR, 'not restorable b2'],
      [DAY, ''],
    ]) {
      const { world, run, problems } = await begin({ rules: {} });
      const slow = world.take();
      await run({}, { after });
      await world.end(slow);
      world.deleteFolder('b2');
      assert.equal(await problems(), problem);
    }
  });

  test('a stray object does not hide the cluster', async () => {
    const world = new World({ zone: 'zone03' });
    world.take();
    world.wait(HOUR);
    world.bucket.put('zones/zone03/backups/stray/note', {});
    assert.equal((await world.assess()).own.at(-1).backup, 'b0');
  });

  test("a backup in the future displaces no other, but a preview's coming backup does", async () => {
    const { world } = await begin();
    const coming = {
      backup: 'new',
      state: 'proven',
      startedAt: new Date(world.bucket.now + DAY).toISOString(),
    };
    assert.deepEqual(planDeletions(await world.assess(), ONLY_NEWEST, [coming]).remove, ['b0']);
    world.take();
    world.bucket.now -= 6_000;
    assert.deepEqual(planDeletions(await world.assess(), ONLY_NEWEST).remove, []);
  });
});

suite('histories', () => {
  test('a restore without a bump shows by its revision or its Raft log, but a member without a quorum is no restore', async () => {
    async function after(changes, caveats) {
      const { world } = await begin();
      const one = world.take({ ...world.cluster, ...changes });
      world.edit(one.keys.record, (record) => (record.caveats = caveats));
      return kindsOf(await world.end(one));
    }
    const behind = { revision: 5_018_000 };
    assert.deepEqual(
      [await after(behind), await after({ raftIndex: 1 }), await after(behind, ['no quorum'])],
      ['restore b0', 'restore b0', ''],
    );
  });

  test('a slow run of the original, from before its last backup, is no second cluster', async () => {
    const { world, run, first } = await begin();
    const slow = world.begin();
    const cluster = structuredClone(world.cluster);
    await run();
    const { head } = (await world.assess()).record.tracking.histories[0];
    world.cluster = world.restored(first);
    await run();
    assert.equal(kindsOf(await world.end(world.prove(world.upload(slow, cluster)))), 'restore b2');
    assert.deepEqual((await world.assess()).record.tracking.histories[0].head, head);
  });

  test('each of two copies is reported, also after a restore, and stays a copy after the next restore', async () => {
    const { world, run, first } = await begin();
    world.cluster = world.restored(first, { isInPlace: true });
    await run();
    await world.pin('b0');
    for (const cluster of [world.restored(first), world.restored(first)]) {
      await run({}, { cluster });
      await run();
      await run({}, { cluster });
    }
    assert.equal(await run(), 'two clusters b2, two clusters b5');
    await world.pin('b1');
    world.cluster = world.restored(first, { isInPlace: true, bump: 2e9 });
    await run();
    assert.deepEqual(
      (await world.assess()).own.map(({ backup }) => backup),
      ['b9', 'b8', 'b3', 'b1', 'b0'],
    );
  });

  test('a loss in a restored etcd that has not taken over is reported, and ends once any cluster has the content', async () => {
    const { world, run, first } = await begin();
    const cluster = (world.copy = world.restored(first));
    await run({}, { cluster });
    assert.equal(await run({ secrets: 0 }, { cluster }), 'restore b0, loss b1');
    assert.equal(await run(), 'two clusters b2');
    const { upTo } = (await world.assess()).record.contentCheck;
    await run({ configmaps: 0 }, { cluster });
    assert.equal((await world.assess()).record.contentCheck.upTo, upTo);
    assert.equal(await run({ configmaps: 30 }, { cluster }), 'two clusters b2');
  });

  // Each position is the revisions and the Raft entries since b0, whose Raft index is about six million.
  for (const [what, positions] of Object.entries({
    'at the usual rate': [
      [0, -6e6],
      [5e6, 6e4],
      [5.1e6, 2e5],
    ],
    'with many writes that fail': [
      [0, -6e6],
      [2.9e6, 2.7e6],
      [3e6, 3.1e6],
    ],
    'while nearly all writes fail': [
      [0, -6e6],
      [100, 1e5],
      [200, 2e5],
    ],
    'to the very same Raft index': [
      [0, -6e6],
      [1e5, 0],
      [1e5, 1.5e5],
    ],
    // etcd lets a member apply at most 5,000 entries fewer than it has committed. Here, every second write fails too.
    'on a member that applies as late as etcd allows': [
      [-200, -1_200],
      [-100, -1_000],
      [0, 4_200],
    ],
    'just after an earlier restore of that backup': [
      [5e6, 4e6],
      [0, -6e6],
      [5.1e6, 4.2e6],
    ],
  }))
    test(`a restored etcd whose counters catch up with those of the old etcd ${what} stays one history`, async () => {
      const { world, run, first } = await begin();
      const { revision, raftIndex } = first.cluster;
      for (const [revisions, entries] of positions) {
        const cluster = { ...first.cluster, revision: revision + revisions, raftIndex: raftIndex + entries };
        assert.doesNotMatch(await run({}, { cluster, after: 8 * DAY }), /two clusters/);
      }
      const { current, historyOf } = (await world.assess()).record.tracking;
      assert.deepEqual([historyOf.b3, historyOf.b0 === current], [current, false]);
    });

  test('a safety backup that lacks a large new namespace shows a loss too', async () => {
    const { world, run, first } = await begin({ zone: 'zone03', rules: {} });
    world.cluster.objects.new = { secrets: 900 };
    world.cluster.namespaceTimes.new = world.bucket.now;
    await run();
    delete world.cluster.objects.new;
    await world.restoreZone(first);
    await run();
    assert.equal(await pinsOf(world), 'b0 b2 b1');
  });

  test("the deletion of a restored etcd's only backup is a problem once that etcd has taken over", async () => {
    const { world, run, first, problems } = await begin();
    world.cluster = world.restored(first);
    await run();
    await world.pin('b0');
    world.deleteFolder('b1');
    assert.equal(await problems(), 'not restorable b1');
  });

  test('a restore by hand after a safety backup is a problem', async () => {
    const { world, run, first } = await begin({ zone: 'zone03' });
    world.prove(world.upload(world.begin({ safety: true })));
    world.cluster = world.restored(first);
    assert.equal(await run(), 'restore b1');
  });

  test('if the safety backup of "etcd restore" loses its snapshot, the backup before it is kept', async () => {
    const { world, run, first, kept, deleteSnapshot } = await begin({ zone: 'zone03', rules: LAST_THREE });
    await run();
    await world.restoreZone(first);
    await run();
    deleteSnapshot('b2');
    for (const _ of [4, 5]) await run();
    assert.equal(kept(), 'b0 b1 b2 b3 b4 b5');
  });

  test('the backup from before a loss that only a safety backup shows is pinned, if there is one', async () => {
    for (const [deleted, pins] of [
      [[], 'b0 b2 b1'],
      [['b0', 'b1'], 'b0 b2'],
    ]) {
      const { world, run, first } = await begin({ zone: 'zone03', rules: {} });
      await run();
      world.cluster.objects.shop['example.com/databases'] = 0;
      await world.restoreZone(first);
      for (const name of deleted) world.deleteFolder(name);
      await run();
      assert.equal(await pinsOf(world), pins);
    }
  });

  test('a decline before a restore keeps its backup for 90 days, and the record then forgets that history', async () => {
    const { world, run, first, kept } = await begin({ shop: { secrets: 10 } });
    await run({ secrets: 7 });
    world.cluster = world.restored(first, { isInPlace: true });
    assert.deepEqual([await run(), kept()], ['restore b1', 'b0 b1 b2']);
    await run({}, { after: 90 * DAY });
    assert.equal(kept(), 'b1 b3');
    await world.unpin('b1');
    await run();
    const { histories, historyOf } = (await world.assess()).record.tracking;
    assert.deepEqual([histories.length, historyOf], [1, { b4: 1 }]);
  });
});

suite('counts', () => {
  test('half of many small kinds is a loss, named by its total', async () => {
    const { world, run } = await begin({ shop: { secrets: 8, configmaps: 8, deployments: 8 } });
    await run({ secrets: 6, configmaps: 6, deployments: 0 });
    assert.match(await textOf(world), /: the number of application objects fell from 24 to 12\./);
  });

  test('a loss names each lost kind once, and hides neither an earlier loss nor the decline of another kind', async () => {
    const { world, run } = await begin();
    await run({ deployments: 0, persistentvolumeclaims: 0, secrets: 30 });
    assert.match(
      await textOf(world),
      /: the number of persistentvolumeclaims fell from 12 to 0, and the number of deployments fell from 4 to 0\./,
    );
    await run({ deployments: 4, persistentvolumeclaims: 12 });
    await run({ configmaps: 0 });
    assert.match((await world.assess()).warnings.join(), /Backup b0 /);
    assert.equal(await run({ secrets: 20 }), 'loss b2, loss b0');
  });

  test('the usual level does not end while backups have it, even if they are months apart', async () => {
    const { run } = await begin({ shop: { secrets: 100 } });
    await run({ secrets: 90 }, { after: 100 * DAY });
    await run({ secrets: 70 });
    assert.equal(await run({ secrets: 50 }), 'loss b1');
  });

  test('a kind that does not fit into a proof is not lost, but application kinds always fit', async () => {
    for (const [kind, unlistedKinds, problem] of [
      ['databases.example.com', 1, ''],
      ['databases.example.com', undefined, 'loss b0'],
      ['deployments', 1, 'loss b0'],
    ]) {
      const { world } = await begin();
      const one = world.take();
      world.edit(
        one.keys.proof('1'),
        ({ contents }) => Object.assign(contents, { unlistedKinds }) && delete contents.kinds[kind],
      );
      assert.equal(kindsOf(await world.end(one)), problem);
    }
  });

  test('a kind that fits into a proof is lost although other kinds do not fit', async () => {
    const { world } = await begin();
    world.cluster.objects.shop['example.com/databases'] = 1;
    const one = world.take();
    world.edit(one.keys.proof('1'), ({ contents }) => (contents.unlistedKinds = 1));
    assert.equal(kindsOf(await world.end(one)), 'loss b0');
  });

  test('the cure of a loss does not hide a loss in a namespace that has grown meanwhile', async () => {
    const { world, run } = await begin({ rules: {} });
    assert.equal(await run({ secrets: 0 }), 'loss b0');
    world.createNamespace('new', { secrets: 200 });
    await run({}, { after: 15 * DAY });
    await run({}, { after: 2 * DAY });
    world.cluster.objects.new.secrets = 50;
    assert.equal(await run({ secrets: 40 }), 'loss b3');
  });

  test('a kind keeps its usual level while it does not fit into the proofs', async () => {
    const { world, run } = await begin({ rules: {} });
    const one = world.take();
    world.edit(
      one.keys.proof('1'),
      ({ contents }) =>
        Object.assign(contents, { unlistedKinds: 1 }) && delete contents.kinds['databases.example.com'],
    );
    assert.equal(await run({ 'example.com/databases': 0 }), 'loss b0');
  });

  test('a backup from before a loss does not cure it, in whichever order they are assessed', async () => {
    const { world, first, problems } = await begin();
    const copy = world.restored(first);
    world.take(copy);
    const slow = world.upload(world.begin());
    copy.objects.shop.secrets = 0;
    await world.end(world.take(copy));
    await world.end(world.prove(slow));
    assert.match(await problems(), /loss b1/);
  });

  test('a pin after a release does not bring the finding back', async () => {
    const { world, run } = await begin();
    await run({ secrets: 0 });
    await world.unpin('b0');
    assert.deepEqual(
      JSON.parse(world.bucket.objects.get('zones/prod/backups/retention.json').text).findings,
      [],
    );
  });
});

suite('two releases', () => {
  test('borders of both releases take turns without an alarm, and a loss between them is reported', async () => {
    const { world, run } = await begin({ zone: 'zone03' });
    world.isOldRelease = true;
    assert.equal(await run(), '');
    const upgraded = await begin({ zone: 'zone03', isOldRelease: true });
    Object.assign(upgraded.world, { isOldRelease: false }).cluster.objects.shop = { secrets: 5 };
    assert.equal(await upgraded.run(), 'loss b0');
  });

  test('without counts by kind, the end of a burst is still a loss', async () => {
    const { run } = await begin({ isOldRelease: true, rules: {} });
    await run({}, { after: DAY });
    await run({ secrets: 400 });
    assert.equal(await run({ secrets: 40 }), 'loss b2');
  });

  test('without counts by kind, a decline in a kube- namespace keeps no backup after a cured loss', async () => {
    const { world, run, kept } = await begin({ shop: { secrets: 100 }, isOldRelease: true });
    assert.equal(await run({ secrets: 0 }), 'loss b0');
    assert.equal(await run({ secrets: 100 }), '');
    world.cluster.objects['kube-system'].serviceaccounts = 10;
    assert.deepEqual([await run(), kept()], ['', 'b0 b3']);
  });

  test('a restored namespace stays lasting if an older release has checked the last proven backup', async () => {
    const { world, run } = await begin();
    world.edit(
      'zones/prod/backups/retention.json',
      ({ tracking }) => delete tracking.histories[0].contentCheck.lastingNamespaces,
    );
    world.upload(world.begin());
    world.createNamespace('shop', world.cluster.objects.shop);
    assert.deepEqual([await run(), await pinsOf(world)], ['', '']);
  });

  test('a day after an upgrade, the levels of the kinds have replaced that of the total', async () => {
    const { world, run } = await begin({
      shop: { secrets: 40, 'argoproj.io/workflows': 99 },
      isOldRelease: true,
      rules: {},
    });
    world.isOldRelease = false;
    await run();
    assert.deepEqual([await run({ 'argoproj.io/workflows': 0 }), await pinsOf(world)], ['', '']);
    assert.equal(await run({ secrets: 20 }, { after: DAY }), 'loss b2');
  });

  test("a loss that release 0.5.0 has reported is not pinned again, and the check's progress is shared with that release", async () => {
    const world = Object.assign(new World(), { isOldRelease: true });
    world.take();
    world.cluster.objects.shop = {};
    const upTo = new Date(world.take().at).toISOString();
    world.bucket.put('zones/prod/backups/retention.json', { contentCheck: { upTo } });
    world.isOldRelease = false;
    const newest = await world.backUp();
    const { pins, contentCheck } = (await world.assess()).record;
    assert.deepEqual([pins, contentCheck], [{}, { upTo: new Date(newest.at).toISOString() }]);
  });

  test('a restore that the first backup after an upgrade shows is a problem, even if its run is killed', async () => {
    const world = Object.assign(new World(), { isOldRelease: true });
    world.cluster = world.restored(world.take());
    world.isOldRelease = false;
    world.take();
    assert.equal(kindsOf(await world.assess()), 'restore b0');
  });

  test('a backup without encryption or version ids is proven, also under another version id', async () => {
    const { world, first, problems } = await begin({ zone: 'zone03' });
    world.keyFile = ['key-0'];
    world.bucket.objects.get(first.record.key).versionId = 'null';
    assert.equal(await problems(), '');
    world.bucket.objects.get(first.record.key).versionId = 'other';
    assert.equal(await problems(), '');
  });

  test('a proof that has not found the snapshot does not make the backup damaged', async () => {
    const { world, first } = await begin();
    world.wait(60_000);
    const proof = JSON.parse(world.bucket.objects.get(first.keys.proof('1')).text);
    const object = { ...proof.object, sha256: '', bytes: 0 };
    const time = new Date(world.bucket.now).toISOString();
    world.bucket.put(first.keys.proof('2'), {
      ...proof,
      object,
      verdict: 'not proven',
      startedAt: time,
      endedAt: time,
    });
    assert.equal((await world.assess()).backups[0].state, 'unproven');
  });

  test('a pinned backup that the bucket has deleted is reported until it is unpinned', async () => {
    const { world, run } = await begin();
    await world.pin('b0');
    await run();
    world.deleteFolder('b0');
    assert.match((await world.assess()).warnings.join(), /the pinned backup b0 is no longer in the bucket/);
    await world.unpin('b0');
    assert.deepEqual((await world.assess()).warnings, []);
  });

  test('a backup without a key is a problem only if it began after the cluster got its key', async () => {
    const { world, run, problems } = await begin();
    world.keyFile = [];
    assert.equal(await run(), 'key');
    world.wait(60_000);
    world.edit(
      'attached/prod.json',
      (one) => (one.encryptedSince = new Date(world.bucket.now).toISOString()),
    );
    assert.equal(await problems(), '');
    assert.equal(await run(), 'key');
    world.keyFile = ['key-0'];
    assert.equal(await run(), '');
  });
});
