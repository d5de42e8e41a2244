import { expireBackups } from '../../connections/backups/assessment.ts';
import { readBackups, type BackupStore } from '../../connections/backups/catalogue.ts';
import { HOUR } from '../../domain/durations.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import type { StoredVersion } from '../../domain/etcd/catalogue.ts';
import { retentionKey } from '../../domain/etcd/retention-record.ts';
import { backup as sampleBackup } from '../../test/domain/backup-fixture.ts';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';

const BACKUPS = 1_000;
const KINDS = 60;
const ZONE = 'zone03';

export const assessment: Bench = {
  name: 'assessment',
  what: 'What the assessment of 1,000 backups adds to the run of a backup',
  async run({ repeat }) {
    const figures = new Measurements();
    for (let run = 0; run < repeat; run++) {
      const store = new MemoryStore();
      await store.write(retentionKey(ZONE), JSON.stringify({ rules: { last: 2 * BACKUPS } }));
      for (let count = 1; count < BACKUPS; count++) await store.addBackup();
      for (const group of ['first run', 'later run']) {
        const proven = await store.addBackup();
        const reading = await store.costOf(() => readBackups(store, ZONE, store.now));
        const whole = await store.costOf(() =>
          expireBackups(store, { zone: ZONE, proven, now: store.now }, async () => true),
        );
        figures.add('reading and assessing', whole.seconds, { unit: 's', group, target: 1 });
        figures.add('reading alone', reading.seconds, { unit: 's', group });
        figures.add('added requests', whole.requests - reading.requests, { unit: 'calls', group });
      }
    }
    return figures.all();
  },
};

class MemoryStore implements BackupStore {
  now = Date.now();
  #requests = 0;
  readonly #objects = new Map<string, StoredVersion & { readonly text: string; readonly etag: string }>();

  readonly listVersions: BackupStore['listVersions'] = () => this.#answer([...this.#objects.values()]);
  readonly list: BackupStore['list'] = this.listVersions;
  readonly read: BackupStore['read'] = (key) => this.#answer(this.#objects.get(key));
  readonly readVersion: BackupStore['readVersion'] = ({ key }) => this.#answer(this.#objects.get(key)?.text);

  write(key: string, text: string): Promise<boolean> {
    const version = { versionId: 'v1', etag: '', isCurrent: true, isArchived: false };
    this.#objects.set(key, { key, text, modifiedAt: new Date(this.now), ...version });
    return this.#answer(true);
  }

  async #answer<T>(value: T): Promise<T> {
    this.#requests += 1;
    return value;
  }

  async costOf(work: () => Promise<unknown>): Promise<{ seconds: number; requests: number }> {
    const began = performance.now();
    const requests = this.#requests;
    await work();
    return { seconds: (performance.now() - began) / 1_000, requests: this.#requests - requests };
  }

  /** Adds a proven backup an hour after the previous one, and returns its name. */
  async addBackup(): Promise<string> {
    this.now += HOUR;
    const backup = `backup-${this.now}`;
    const startedAt = new Date(this.now).toISOString();
    const keys = backupKeys(backupFolder(ZONE, backup));
    const common = { backup, startedAt, endedAt: startedAt };
    const { claim, snapshot } = sampleBackup({}, common);
    const record = { ...snapshot, ...common, key: keys.snapshot('1') };
    const count = 100 + (this.#objects.size % 7);
    const kinds = Array.from({ length: KINDS }, (_, at) => [`kind-${at}`, { all: count, lasting: count }]);
    const contents = {
      objects: KINDS * count,
      applicationObjects: KINDS * count,
      namespaces: ['shop'],
      kinds: Object.fromEntries(kinds) as object,
    };
    const proof = {
      ...common,
      operation: backup,
      verdict: 'proven',
      checks: [],
      object: record,
      contents,
      etcd: '3.6.0',
    };
    const documents = {
      [keys.claim]: claim,
      [keys.record]: record,
      [record.key]: '',
      [keys.proof('1')]: proof,
    };
    for (const [key, document] of Object.entries(documents)) await this.write(key, JSON.stringify(document));
    return backup;
  }
}
