/** Generates months of bad events, and checks the product against what the model knows. */
import assert from 'node:assert/strict';
import { DAY, HOUR, MINUTE } from '../../../domain/durations.ts';
import { diceOf, SHOP, World } from './world.ts';

const STEPS = 70;
const GAPS = [0, MINUTE, HOUR, HOUR, HOUR, 9 * HOUR, DAY, DAY, 8 * DAY];
const RULES = [
  {},
  { last: 3, hourly: 0, daily: 0, weekly: 0 },
  { last: 0, hourly: 0, daily: 0, weekly: 0 },
  { last: 1, hourly: 2, daily: 2, weekly: 1 },
];

export class BadMonths {
  log = [];
  /** For each change, the backups from before it. The last of them that can be restored must stay. */
  changes = [];
  #keys = 0;

  constructor(seed) {
    this.dice = diceOf(seed);
    const settings = { zone: this.dice.oneOf(['prod', 'prod', 'zone03']), rules: this.dice.oneOf(RULES) };
    this.log.push(`seed ${seed}: ${JSON.stringify(settings)}`);
    this.world = new World(settings);
    this.savedKeys = ['key-0'];
    this.world.onDeletion = (backup) => this.#checkDeletion(backup);
  }

  async play() {
    try {
      await this.run(0);
      const events = Object.entries({ ...EVENTS, ...(this.world.keyFile ? OF_ATTACHED_CLUSTERS : OF_ZONES) });
      for (let step = 0; step < STEPS; step++) {
        const [name, happen] = this.dice.oneOf(events);
        this.log.push(name);
        await happen(this);
        await this.#checkHealth();
        if (this.dice.below(3) > 0) await this.run();
      }
    } catch (error) {
      throw new Error(`${error.message}\n${this.log.join('\n')}`, { cause: error });
    }
  }

  async run(after = this.dice.oneOf(GAPS), cluster = this.world.cluster) {
    this.log.push(`  b${this.world.backups.size} of etcd ${cluster.life}, after ${after / MINUTE} minutes`);
    const one = await this.world.backUp({ after, cluster });
    const isSaved = one.keyId === undefined || one.isOfCopy || this.savedKeys.includes(one.keyId);
    assert.ok(
      isSaved || one.problems?.length !== 0,
      'a run reports health, but no saved key opens its backup',
    );
    return one;
  }

  /** Runs the applications until their counts are the usual level, and leaves no loss open. */
  async settle() {
    Object.assign(this.world.cluster.objects.shop, SHOP);
    await this.run(0);
    for (const { kind, backup } of (await this.run(8 * DAY)).problems)
      if (kind === 'loss') await this.world.pin(backup);
  }

  async expectLoss(isExpected, message, after = HOUR) {
    const { problems } = await this.run(after);
    assert.equal(
      problems.some(({ kind }) => kind === 'loss'),
      isExpected,
      message,
    );
  }

  /** A restore can bring back the middle of another event. Each event begins with `shop` as the only application. */
  tidy() {
    const { world } = this;
    for (const name of Object.keys(world.cluster.objects))
      if (name === 'ci' || name.startsWith('preview-')) world.deleteNamespace(name);
    if (world.cluster.objects.shop === undefined)
      world.createNamespace('shop', Object.fromEntries(Object.keys(SHOP).map((kind) => [kind, 0])));
  }

  newKey = () => `key-${++this.#keys}`;
  ofCluster = () => this.world.stored.filter((one) => one.cluster?.life === this.world.cluster.life);
  restorable = () => this.world.stored.filter((one) => this.world.isRestorable(one));
  /** Recent backups are the more interesting victims. */
  victims = () =>
    this.dice.oneOf([
      (all) => all,
      (all) => all.slice(-1),
      (all) => all.slice(-2),
      (all) => all.filter(() => this.dice.below(3) === 0),
    ])(this.world.stored.filter(({ record }) => record));

  /** @param replaces whether a later backup has all that the change took away, so that it can stand in */
  noteChange(what, before, replaces = (_backup) => false) {
    this.changes.push({ what, before, replaces, at: this.world.bucket.now });
  }

  noteLoss(kind) {
    const countIn = (cluster) => cluster?.objects.shop?.[kind];
    const { cluster } = this.world;
    const had = countIn(cluster);
    // The manual promises to keep a backup with at least nine tenths.
    const hasIt = (one) => one.cluster?.life === cluster.life && countIn(one.cluster) >= 0.9 * had;
    const isBackedUp = this.ofCluster().some((one) => one.problems && countIn(one.cluster) === had);
    if (had >= SHOP[kind] && isBackedUp)
      this.noteChange(`the loss of ${kind}`, this.ofCluster().filter(hasIt), hasIt);
  }

  noteKeyChange() {
    const hasKey = ({ keyId }) => keyId === key;
    const [key] = this.world.keyFile;
    const taken = [...this.world.backups.values()].filter(({ record }) => record);
    // Otherwise the change has been noted already, and a user may have released its backup since.
    if (hasKey(taken.at(-1))) this.noteChange(`the change of ${key}`, taken.filter(hasKey), hasKey);
  }

  coveredBy({ before, replaces, at }) {
    return [...before, ...[...this.world.backups.values()].filter((one) => one.at > at && replaces(one))];
  }

  #checkDeletion(backup) {
    this.log.push(`  retention deletes ${backup.name}`);
    assert.ok(!backup.isRunning, 'retention deletes the backup of a run that has not ended');
    for (const change of this.changes) {
      const last = this.coveredBy(change).findLast((one) => this.world.isRestorable(one));
      assert.ok(backup !== last, `retention deletes the last restorable backup from before ${change.what}`);
    }
  }

  async #checkHealth() {
    const { world } = this;
    const { problems, latest, backups } = await world.assess();
    const opens = (one) =>
      world.isRestorable(one) && (one.keyId === undefined || world.keyFile.includes(one.keyId));
    for (const one of world.stored) {
      const state = backups.find(({ backup }) => backup === one.name)?.state;
      assert.equal(state === 'proven', opens(one), `a backup is wrongly listed as ${state}: ${one.name}`);
    }
    assert.ok(latest === undefined || opens(world.backups.get(latest.backup)), '"latest" cannot be restored');
    // A backup whose run was killed, and whose documents are gone, has left no trace.
    const isKnown = (one) => one.problems !== undefined || world.bucket.objects.has(one.keys.record);
    const newest = [...world.backups.values()].findLast((one) => one.isProven && !one.safety && isKnown(one));
    assert.ok(
      newest.isOfCopy || opens(newest) || problems.length > 0,
      `health is reported, but the newest backup cannot be restored: ${newest.name}`,
    );
  }
}

const toSnapshots = (change) => (months) => {
  const { objects } = months.world.bucket;
  for (const { name, record } of months.victims().filter((one) => objects.has(one.record.key))) {
    months.log.push(`  ${name}`);
    change(objects.get(record.key), objects);
  }
};

const EVENTS = {
  'objects are written'({ world, dice }) {
    const { shop } = world.cluster.objects;
    const kind = dice.oneOf(Object.keys(SHOP));
    if (shop[kind] >= SHOP[kind]) shop.pods = dice.below(50);
  },
  async 'the applications are deployed again, and run for a while'(months) {
    Object.assign(months.world.cluster.objects.shop, SHOP);
    await months.run(0);
    await months.run(8 * DAY);
  },
  'a whole kind is lost'(months) {
    const kind = months.dice.oneOf(Object.keys(SHOP));
    months.noteLoss(kind);
    months.world.cluster.objects.shop[kind] = 0;
  },
  'all applications are lost'(months) {
    for (const kind of Object.keys(SHOP)) {
      months.noteLoss(kind);
      months.world.cluster.objects.shop[kind] = 0;
    }
  },
  async 'a kind is lost slowly'(months) {
    const { dice, world } = months;
    const { shop } = world.cluster.objects;
    const kind = dice.oneOf(['secrets', 'configmaps']);
    const gap = dice.oneOf([HOUR, DAY, 5 * DAY]);
    months.noteLoss(kind);
    while (shop[kind] > 0) {
      shop[kind] = Math.max(0, shop[kind] - 3);
      await months.run(gap);
    }
  },
  async 'a namespace is deleted beside previews, and restored'(months) {
    const { world, dice } = months;
    await months.settle();
    const previews = Array.from(
      { length: 2 + dice.below(3) },
      (_, at) => `preview-${world.backups.size}-${at}`,
    );
    for (const name of previews) world.createNamespace(name, SHOP);
    await months.expectLoss(false, 'new previews are reported as a loss');
    for (const kind of Object.keys(SHOP)) months.noteLoss(kind);
    world.deleteNamespace('shop');
    await months.expectLoss(true, 'previews hide a loss');
    await months.expectLoss(true, 'previews cure a loss', dice.oneOf([HOUR, DAY, 15 * DAY]));
    const isCleanedUp = dice.oneOf([true, false]);
    if (isCleanedUp) months.tidy();
    world.createNamespace('shop', SHOP);
    const first = (await world.assess()).problems.find(({ kind }) => kind === 'loss');
    const { problems } = await months.run(HOUR);
    assert.ok(
      !problems.some(({ kind, backup }) => kind === 'loss' && backup === first.backup),
      'a restored namespace does not cure its loss',
    );
    months.tidy();
    await months.run(HOUR);
  },
  async 'lost content is repaired, and lost again'(months) {
    const { world, dice } = months;
    await months.settle();
    const kind = dice.oneOf([undefined, 'secrets', 'configmaps']);
    for (const what of ['a loss', 'the loss of repaired content']) {
      for (const lost of kind ? [kind] : Object.keys(SHOP)) months.noteLoss(lost);
      if (kind) world.cluster.objects.shop[kind] = 10;
      else world.deleteNamespace('shop');
      await months.expectLoss(true, `${what} is not reported`);
      if (kind) world.cluster.objects.shop[kind] = SHOP[kind];
      else world.createNamespace('shop', SHOP);
      await months.expectLoss(false, 'a repair does not cure the loss');
      await months.expectLoss(false, 'repaired content is reported as lost', dice.oneOf([HOUR, 3 * DAY]));
    }
  },
  async 'a namespace is deleted and restored between two backups'(months) {
    await months.settle();
    months.world.createNamespace('shop', SHOP);
    await months.expectLoss(false, 'a complete repair is reported as a loss');
  },
  async 'a burst of jobs comes and goes'(months) {
    const { world, dice } = months;
    await months.settle();
    const usual = await months.run(HOUR);
    const burst = dice.oneOf([{ secrets: 200, configmaps: 200 }, { statefulsets: 12 }]);
    world.createNamespace('ci', burst, dice.oneOf([world.createdAt, world.bucket.now]));
    await months.run(HOUR);
    world.cluster.objects.ci = {};
    // The manual says that a burst is recognized by a backup from before it.
    if (world.isRestorable(usual)) await months.expectLoss(false, 'the end of a burst is reported as a loss');
    months.tidy();
  },
  async 'etcd is restored with etcdutl'(months) {
    const { world, dice } = months;
    const source = dice.oneOf(months.restorable());
    if (source === undefined) return;
    const how = { bump: dice.oneOf([0, 1e9]), isInPlace: dice.oneOf([true, false]) };
    // The Raft log of an etcd that has only just started again cannot show a second restore.
    if ((months.ofCluster().findLast(({ problems }) => problems)?.cluster.raftIndex ?? 0) < 20_000)
      how.isInPlace = false;
    months.log.push(`  from ${source.name}, ${JSON.stringify(how)}`);
    months.noteChange('a restore', months.ofCluster());
    const isSecondInPlace = how.isInPlace && world.cluster.life > 0;
    world.cluster = world.restored(source, how);
    months.tidy();
    // Nor can it once it has grown past its earlier length. The manual states this limit.
    if (isSecondInPlace) await months.run(MINUTE);
  },
  'snapshots are deleted': toSnapshots(({ key }, objects) => objects.delete(key)),
  'snapshots are archived': toSnapshots((object) => (object.isArchived = true)),
  'snapshots are cut short': toSnapshots((object) => (object.bytes = 7)),
  'whole folders are deleted'(months) {
    const { bucket } = months.world;
    for (const { name, folder } of months.victims()) {
      months.log.push(`  ${name}`);
      for (const { key } of bucket.below(folder)) bucket.objects.delete(key);
    }
  },
  'delete markers hide everything'({ world }) {
    for (const object of world.bucket.below('zones/')) object.isCurrent = false;
  },
  'the bucket is copied, and the copy takes its place'({ world: { bucket }, dice }) {
    const isVersioned = dice.oneOf([true, false]);
    for (const object of bucket.below('').filter(({ isCurrent }) => isCurrent))
      object.versionId = isVersioned ? `copy-of-${object.versionId}` : 'null';
  },
  async 'the bucket refuses a kind of request'(months) {
    months.world.bucket.refuses = months.dice.oneOf(['list', 'read', 'write', 'delete']);
    await months.run();
    months.world.bucket.refuses = undefined;
  },
  'a run is killed'({ world, dice, log }) {
    const one = world.begin();
    const stages = dice.below(3);
    log.push(`  ${one.name}, after ${stages} stages`);
    if (stages > 0) world.upload(one);
    if (stages > 1) world.prove(one);
  },
  async 'two runs overlap'(months) {
    const { world, dice } = months;
    const slow = Object.assign(world.begin(), { isRunning: true });
    if (dice.below(2)) world.upload(slow);
    await months.run(dice.oneOf([0, 30 * MINUTE]));
    world.wait(MINUTE);
    if (!slow.record) world.upload(slow);
    slow.isRunning = false;
    await world.end(world.prove(slow));
  },
  async 'a user acknowledges the problems'({ world, log }) {
    for (const { kind, backup } of (await world.assess()).problems) {
      if (backup === undefined || kind === 'not restorable') continue;
      log.push(`  ${kind} ${backup}`);
      await world.pin(backup);
    }
  },
  async 'a user releases a backup'(months) {
    const { world, dice } = months;
    const name = dice.oneOf(Object.keys((await world.assess()).record.pins));
    if (name === undefined) return;
    months.log.push(`  ${name}`);
    await world.unpin(name);
    months.changes = months.changes.filter(
      (change) => !months.coveredBy(change).includes(world.backups.get(name)),
    );
  },
};

const OF_ATTACHED_CLUSTERS = {
  async 'a runner has the settings from before the key'(months) {
    const { world } = months;
    const { keyFile } = months.world;
    months.noteKeyChange();
    world.keyFile = [];
    const { problems } = await months.run();
    world.keyFile = keyFile;
    // Until a restored etcd has taken over, its backups fail for that reason.
    const { ofCopy } = (await world.assess()).backups[0];
    assert.ok(
      problems.some(({ kind }) => kind === 'key' || ofCopy),
      'a backup without encryption is not reported',
    );
  },
  async 'an expiry rule deletes what has not been written for a month'(months) {
    const { bucket } = months.world;
    await months.run();
    for (const { key, modifiedAt } of bucket.below(''))
      if (bucket.now - modifiedAt > 30 * DAY) bucket.objects.delete(key);
    assert.ok(bucket.objects.has('attached/prod.json'), "the cluster's record has expired");
  },
  'the key file is overwritten'(months) {
    months.noteKeyChange();
    months.world.keyFile = [months.newKey()];
  },
  'the saved key file is put back'(months) {
    months.noteKeyChange();
    months.world.keyFile = months.savedKeys;
  },
  'a new key is put first in the file, and saved'(months) {
    months.noteKeyChange();
    months.world.keyFile = months.savedKeys = [months.newKey(), ...months.savedKeys];
  },
  'the key is replaced on purpose'(months) {
    months.noteKeyChange();
    months.savedKeys = [months.newKey()];
    months.world.attach(months.savedKeys);
  },
  async 'a copy of the cluster is backed up beside it'(months) {
    const { world, dice } = months;
    const source = await months.run(0);
    // After a recovery that is not acknowledged yet, nothing says which of the two is the copy.
    if ((await world.assess()).backups[0].ofCopy) return;
    world.copy = world.restored(source);
    for (let turns = 1 + dice.below(3); turns > 0; turns--) {
      for (let runs = 1 + dice.below(4); runs > 0; runs--) await months.run(MINUTE, world.copy);
      assert.ok(
        !world.backups.get((await world.assess()).latest.backup).isOfCopy,
        '"latest" is a backup of the copy',
      );
      assert.notDeepEqual((await months.run(HOUR)).problems, [], 'two live clusters are not reported');
    }
    world.copy = undefined;
  },
  async 'a rehearsal is backed up, and thrown away'(months) {
    const { world, dice } = months;
    const source = await months.run(HOUR);
    if ((await world.assess()).backups[0].ofCopy) return;
    const aboutHistory = ({ problems }) =>
      problems
        .filter(({ kind }) => kind === 'restore' || kind === 'two clusters')
        .map(({ backup }) => backup);
    world.copy = world.restored(source, { isInPlace: dice.oneOf([true, false]) });
    for (let runs = 1 + dice.below(3); runs > 0; runs--)
      await months.run(dice.oneOf([MINUTE, DAY]), world.copy);
    world.copy = undefined;
    await world.acknowledge(source.name, 'copy');
    assert.equal((await world.assess()).latest.backup, source.name, '"latest" is a backup of the rehearsal');
    assert.deepEqual(
      aboutHistory(await months.run()).filter((name) => !aboutHistory(source).includes(name)),
      [],
      'a discarded rehearsal is still reported',
    );
  },
};

const OF_ZONES = {
  async '"etcd restore" runs'(months) {
    const { world, dice } = months;
    const source = dice.oneOf(months.restorable());
    const { life } = world.cluster;
    if (source === undefined) return;
    months.log.push(`  from ${source.name}`);
    await world.restoreZone(source, { hasSafetyBackup: dice.oneOf([true, false]) });
    months.tidy();
    months.noteChange(
      '"etcd restore"',
      world.stored.filter(({ cluster }) => cluster?.life === life),
    );
  },
};
