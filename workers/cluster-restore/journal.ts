/** Stores the journal on this node, and the record that several control-plane nodes share in the bucket. */
import { existsSync, readFileSync } from 'node:fs';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { readTextWithEtag, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { restoreJournalSchema, type RestoreJournal } from '../../domain/kubeadm/cluster-restore.ts';
import {
  clusterRestoreKey,
  restoreRecordSchema,
  type RestoreRecord,
} from '../../domain/kubeadm/restore-record.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { retry } from '../../connections/retry.ts';
import { DataDirectory } from './etcd-data.ts';
import { writeDurably } from './files.ts';
import { OWN_FOLDER } from './surviving-node.ts';

const JOURNAL = `${OWN_FOLDER}/journal.json`;

export const dataOf = (
  { dataDir, record, member }: RestoreJournal,
  report: (line: string) => void,
): DataDirectory => new DataDirectory(dataDir, record.id, member.name, report);

/** A journal counts only while the data that it describes exists. `kubeadm reset` deletes only that data. */
export function readJournal(): RestoreJournal | undefined {
  if (!existsSync(JOURNAL)) return undefined;
  const journal = parseStoredJsonText(restoreJournalSchema, readFileSync(JOURNAL, 'utf8'), `"${JOURNAL}"`);
  return existsSync(dataOf(journal, () => undefined).folder) ? journal : undefined;
}

export const writeJournal = (journal: RestoreJournal): void =>
  writeDurably(JOURNAL, `${JSON.stringify(journal, undefined, 2)}\n`);

export const isShared = ({ members }: RestoreRecord): boolean => members.length > 1;

/** Applies `change` until no other node has written in between. It writes nothing if `change` returns its argument. */
export const updateSharedRecord = <R extends RestoreRecord | undefined>(
  context: ZonewrightContext,
  cluster: string,
  change: (record: RestoreRecord | undefined) => R,
): Promise<R> =>
  withAws(context, async (aws) => {
    const { bucket } = context.store;
    const key = clusterRestoreKey(cluster);
    for (;;) {
      const stored = await readTextWithEtag(aws, bucket, key);
      const record = stored && parseStoredJsonText(restoreRecordSchema, stored.text, `"${key}"`);
      const changed = change(record);
      if (changed === record) return changed;
      if (await writeTextIfUnchanged(aws, { bucket, key }, JSON.stringify(changed), stored?.etag))
        return changed;
    }
  });

export const readSharedRecord = (
  context: ZonewrightContext,
  cluster: string,
): Promise<RestoreRecord | undefined> => updateSharedRecord(context, cluster, (record) => record);

/** Another restore has taken the place of this one, or the other nodes have gone on without this node. */
export class LeftBehind extends ClientError {}

export function assertNotAbsent({ absent }: RestoreRecord, node: string): void {
  if (absent.includes(node))
    throw new LeftBehind('refused', `The other nodes have gone on without ${node}`, {
      expectation: '"kubeadm reset" and "kubeadm join --control-plane" on this node',
    });
}

/** The journal with its current record. A cluster with one member needs no bucket from here on. */
export class Progress {
  journal: RestoreJournal;
  /** Ends the wait for a bucket that does not answer. */
  signal: AbortSignal;
  readonly #context: () => Promise<ZonewrightContext>;
  readonly #report: (line: string) => void;

  constructor(
    journal: RestoreJournal,
    context: () => Promise<ZonewrightContext>,
    { report, signal }: { readonly report: (line: string) => void; readonly signal: AbortSignal },
  ) {
    this.journal = journal;
    this.signal = signal;
    this.#context = context;
    this.#report = report;
  }

  readonly update = async (change: (record: RestoreRecord) => RestoreRecord): Promise<RestoreRecord> => {
    const known = this.journal.record;
    const record = isShared(known) ? await this.#updateShared(change) : change(known);
    if (JSON.stringify(record) !== JSON.stringify(known)) this.save({ record });
    return record;
  };

  save(fields: Partial<RestoreJournal>): void {
    this.journal = { ...this.journal, ...fields };
    writeJournal(this.journal);
  }

  async #updateShared(change: (record: RestoreRecord) => RestoreRecord): Promise<RestoreRecord> {
    const { cluster } = this.journal.record;
    const update = async (): Promise<RestoreRecord> =>
      updateSharedRecord(await this.#context(), cluster, (stored) => change(this.#own(stored)));
    return retry(update, {
      pauseMs: 2_000,
      signal: this.signal,
      // A network error is the cause of a `ClientError` too.
      isRetryable: (error) =>
        !((error instanceof ClientError && !error.cause) || error instanceof InvalidInput),
      onRetry: (error, failures) => {
        if (failures === 1)
          this.#report(`waiting for the bucket, through which the nodes agree: ${reasonOf(error)}`);
      },
    });
  }

  #own(stored: RestoreRecord | undefined): RestoreRecord {
    const { record, member } = this.journal;
    if (stored?.id !== record.id)
      throw new LeftBehind(
        'refused',
        `The bucket no longer has the record of the restore from ${record.backup}`,
        {
          expectation: 'the same bucket on all nodes; to begin a new restore, run the command again',
        },
      );
    assertNotAbsent(stored, member.name);
    return stored;
  }
}
