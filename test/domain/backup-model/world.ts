/** Clusters, their key file and their bucket. Unlike the product, the model knows what each backup holds and which etcd it is from. */
import { hash } from 'node:crypto';
import { DAY, HOUR } from '../../../domain/durations.ts';
import { backupFolder, backupKeys } from '../../../domain/etcd/backup.ts';
import { ContentCounter } from '../../../domain/objects/content-counts.ts';
import { backup as sample } from '../backup-fixture.ts';
import { ModelBucket, Refused } from './bucket.ts';
import * as product from './product.ts';

export const SHOP = {
  secrets: 40,
  configmaps: 30,
  persistentvolumeclaims: 12,
  deployments: 4,
  'example.com/databases': 15,
};
const iso = (ms) => new Date(ms).toISOString();

export class World {
  bucket = new ModelBucket();
  createdAt = this.bucket.now - 100 * DAY;
  /** By name, in the order in which they were taken. */
  backups = new Map();
  /** The ids in the key file. A zone has none. */
  keyFile;
  /** Writes the documents as release 0.5.0 did. */
  isOldRelease = false;
  /** Called with a backup just before the product deletes it. */
  onDeletion = (_backup) => {};
  cluster = {
    /** Counts the restores and copies. */
    life: 0,
    clusterId: '1',
    revision: 5_000_000,
    raftIndex: 6_000_000,
    /** The number of objects by namespace and kind. The empty name is for cluster-scoped objects. */
    objects: {
      '': { clusterroles: 70 },
      'kube-system': { serviceaccounts: 40, secrets: 2 },
      shop: { ...SHOP },
    },
    namespaceTimes: { 'kube-system': this.createdAt, shop: this.createdAt + 5 * DAY },
  };
  /** A second live cluster. */
  copy;
  #lives = 0;

  constructor({ zone = 'prod', rules = {} } = {}) {
    this.zone = zone;
    this.bucket.put(`zones/${zone}/backups/retention.json`, { rules });
    if (zone === 'prod') this.attach(['key-0']);
  }

  attach(keyFile) {
    this.keyFile = keyFile;
    this.bucket.put('attached/prod.json', {
      name: 'prod',
      environment: 'backups',
      state: 'attached',
      attachedAt: iso(this.createdAt),
      actor: 'alice',
      host: 'node',
      etcd: { clusterId: '1', version: '3.6.0' },
      snapshotsEncrypted: true,
      secretsEncrypted: false,
      ...(!this.isOldRelease && { keyId: keyFile[0] }),
    });
  }

  /** Leases alone write several times a second. */
  wait(ms) {
    this.bucket.now += ms;
    for (const cluster of [this.cluster, this.copy].filter(Boolean)) {
      cluster.revision += Math.ceil(ms / 200);
      cluster.raftIndex += Math.ceil(ms / 180);
    }
  }

  createNamespace(name, objects, at = this.bucket.now) {
    this.cluster.objects[name] = { ...objects };
    this.cluster.namespaceTimes[name] = at;
  }

  deleteNamespace(name) {
    delete this.cluster.objects[name];
    delete this.cluster.namespaceTimes[name];
  }

  /** Returns the cluster that `etcdutl snapshot restore` makes of a backup. */
  restored({ cluster }, { bump = 1e9, isInPlace = false } = {}) {
    const life = ++this.#lives;
    const clusterId = isInPlace ? this.cluster.clusterId : `id-${life}`;
    return { ...structuredClone(cluster), life, clusterId, revision: cluster.revision + bump, raftIndex: 1 };
  }

  /** What `etcd restore` does in a zone. */
  async restoreZone(source, { hasSafetyBackup = true } = {}) {
    await this.pin(source.name);
    if (hasSafetyBackup) await this.pin(this.prove(this.upload(this.begin({ safety: true }))).name);
    this.wait(60_000);
    this.cluster = this.restored(source, { bump: this.bucket.now * 1_000 - source.cluster.revision });
  }

  begin(marks = this.keyFile && { oneShot: true }) {
    this.wait(6_000);
    const name = `b${this.backups.size}`;
    const folder = backupFolder(this.zone, name);
    const one = { name, folder, keys: backupKeys(folder), at: this.bucket.now, ...marks };
    const claim = {
      zone: this.zone,
      backup: name,
      startedAt: iso(one.at),
      zoneCreatedAt: iso(this.createdAt),
      ...marks,
    };
    this.bucket.put(one.keys.claim, sample({}, claim).claim);
    this.backups.set(name, one);
    return one;
  }

  upload(one, cluster = this.cluster) {
    const [keyId, ...otherKeyIds] = this.keyFile ?? [];
    const key = one.keys.snapshot('1');
    const revision = String(cluster.revision);
    const { snapshot } = sample();
    const record = {
      ...snapshot,
      backup: one.name,
      key,
      revision,
      lastRevision: revision,
      versionId: this.bucket.put(key, '', snapshot.bytes),
      keys: String(keysOf(cluster).length),
      source: { ...snapshot.source, clusterId: cluster.clusterId },
      startedAt: iso(this.bucket.now),
      endedAt: iso(this.bucket.now + 1_000),
      ...(!this.isOldRelease && { raftIndex: String(cluster.raftIndex) }),
      ...(keyId && { encryption: { format: 'age', keyId, ...(!this.isOldRelease && { otherKeyIds }) } }),
    };
    this.bucket.put(one.keys.record, record);
    return Object.assign(one, {
      record,
      keyId,
      cluster: structuredClone(cluster),
      isOfCopy: cluster === this.copy,
    });
  }

  prove(one) {
    const counter = new ContentCounter(new Map(Object.entries(one.cluster.namespaceTimes)), one.at);
    for (const key of keysOf(one.cluster)) counter.add(key);
    const contents = { ...counter.contents(), ...(this.isOldRelease && { kinds: undefined }) };
    const { key, versionId, sha256, bytes } = one.record;
    const time = iso(this.bucket.now);
    this.bucket.put(one.keys.proof('1'), {
      backup: one.name,
      operation: one.name,
      verdict: 'proven',
      checks: [],
      object: { key, versionId, sha256, bytes },
      contents,
      etcd: '3.6.0',
      startedAt: time,
      endedAt: time,
    });
    return Object.assign(one, { isProven: true });
  }

  /** Sets `problems` of the backup, unless the bucket has refused a request. */
  async end(one) {
    const remove = async ({ backup }) => {
      this.bucket.request('delete');
      this.onDeletion(this.backups.get(backup));
      this.deleteFolder(backup);
      return true;
    };
    try {
      one.problems = await product.endRun(this.bucket, this.zone, one.name, remove);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
    }
    return one;
  }

  /** A run that is killed after its proof. */
  take(cluster = this.cluster) {
    return this.prove(this.upload(this.begin(), cluster));
  }

  /** Changes a stored document in place. */
  edit(key, change) {
    const object = this.bucket.objects.get(key);
    const document = JSON.parse(object.text);
    change(document);
    object.text = object.etag = JSON.stringify(document);
  }

  deleteFolder(name) {
    for (const { key } of this.bucket.below(this.backups.get(name).folder)) this.bucket.objects.delete(key);
  }

  /** A whole run. */
  backUp({ after = HOUR, cluster = this.cluster } = {}) {
    this.wait(after);
    return this.end(this.take(cluster));
  }

  /** Whether the bucket has all that is needed to restore the backup, given its key. */
  isRestorable({ isProven, record, keys }) {
    const object = isProven && this.bucket.objects.get(record.key);
    return (
      Boolean(object) &&
      !object.isArchived &&
      (object.isCurrent || object.versionId === record.versionId) &&
      object.bytes === record.bytes &&
      this.bucket.objects.has(keys.record)
    );
  }

  get stored() {
    return [...this.backups.values()].filter(({ keys }) => this.bucket.objects.has(keys.claim));
  }

  assess = () => product.assess(this.bucket, this.zone, this.keyFile);
  acknowledge = (backup, answer) => product.acknowledge(this.bucket, this.zone, backup, answer);
  pin = (backup) => product.pin(this.bucket, this.zone, backup);
  unpin = (backup) => product.unpin(this.bucket, this.zone, backup);
}

function keysOf({ objects }) {
  const keys = [];
  for (const [namespace, kinds] of Object.entries(objects)) {
    if (namespace !== '') keys.push(`namespaces/${namespace}`);
    for (const [kind, count] of Object.entries(kinds))
      for (let n = 0; n < count; n++)
        keys.push(namespace === '' ? `${kind}/${n}` : `${kind}/${namespace}/${n}`);
  }
  return keys;
}

/** Random choices that depend only on the seed. */
export function diceOf(seed) {
  let throws = 0;
  const below = (limit) => hash('md5', `${seed} ${throws++}`, 'buffer').readUInt32BE() % limit;
  return { below, oneOf: (choices) => choices[below(choices.length)] };
}
