/**
 * The versions of etcd's data on this node. They are all inside the data directory, which is often a disk of its own, so
 * each change is one rename. etcd reads only `member`.
 *
 *     member                                  in use
 *     zonewright-restore-<id>/restored/       the backup, until it is in use
 *     zonewright-restore-<id>/previous/       what the node had
 *     zonewright-restore-<id>/copy/           the previous data with a higher revision, until an undo uses it
 *     zonewright-restore-<id>/undone/         the restored data, after an undo
 */
import {
  chownSync,
  statSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  rmdirSync,
  rmSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { RestoreRecord } from '../../domain/kubeadm/restore-record.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { moveDurably, syncToDisk } from './files.ts';
import { runProgram } from './programs.ts';
import type { EtcdData } from './steps.ts';

type Version = 'restored' | 'previous' | 'copy' | 'undone';

interface Source {
  readonly file: string;
  readonly revision: string;
}

export class DataDirectory implements EtcdData {
  /** Exists from the end of `prepare` until the user deletes it, or resets the node. */
  readonly folder: string;
  readonly #inUse: string;
  readonly #unfinished: string;
  readonly #node: string;
  readonly #report: (line: string) => void;

  constructor(dataDir: string, id: string, node: string, report: (line: string) => void) {
    this.folder = join(dataDir, `zonewright-restore-${id}`);
    this.#inUse = join(dataDir, 'member');
    this.#unfinished = join(dataDir, 'zonewright-unfinished');
    this.#node = node;
    this.#report = report;
  }

  #path = (version: Version): string => join(this.folder, version, 'member');

  /** The data directory of a version, if the node has that version. */
  kept = (version: Version): string | undefined =>
    existsSync(this.#path(version)) ? join(this.folder, version) : undefined;

  /** @param beforeCommit runs once the data is complete, and before `folder` exists */
  async prepare(snapshot: Source, record: RestoreRecord, beforeCommit: () => void): Promise<void> {
    await this.#build('restored', snapshot, record, record.revision);
    beforeCommit();
    moveDurably(this.#unfinished, this.folder);
  }

  /** Its own token gives each version another cluster id, so members of different versions reject each other. */
  async #build(version: Version, source: Source, record: RestoreRecord, revision: string): Promise<void> {
    rmSync(this.#unfinished, { recursive: true, force: true });
    mkdirSync(this.#unfinished, { recursive: true, mode: 0o700 });
    try {
      await runProgram(
        await obtainToolByName('etcdutl'),
        'snapshot',
        'restore',
        source.file,
        `--data-dir=${join(this.#unfinished, version)}`,
        `--name=${this.#node}`,
        `--initial-advertise-peer-urls=${record.members.find(({ name }) => name === this.#node)?.peerUrl}`,
        `--initial-cluster=${record.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`,
        `--initial-cluster-token=${version}-${record.id}`,
        `--bump-revision=${BigInt(revision) - BigInt(source.revision)}`,
        '--mark-compacted',
        // Only a snapshot ends in a checksum.
        ...(version === 'copy' ? ['--skip-hash-check'] : []),
      );
      // etcd need not run as root.
      const model = [this.#inUse, dirname(this.#inUse)].find((path) => existsSync(path)) ?? '';
      const { uid, gid } = statSync(model);
      for (const path of globSync(`${this.#unfinished}/**`)) {
        chownSync(path, uid, gid);
        syncToDisk(path);
      }
    } catch (error) {
      rmSync(this.#unfinished, { recursive: true, force: true });
      throw error;
    }
  }

  hasDataInUse = (): boolean => existsSync(this.#inUse);

  isRestoredInPlace(): boolean {
    return !this.kept('restored') && !existsSync(this.#undoMark);
  }

  /** Once this exists, `member` is never the restored data again. */
  get #undoMark(): string {
    return join(this.folder, 'undo-has-begun');
  }

  useRestored(): void {
    if (existsSync(this.#inUse)) moveDurably(this.#inUse, this.#path('previous'));
    moveDurably(this.#path('restored'), this.#inUse);
  }

  async copyPrevious(record: RestoreRecord): Promise<string | undefined> {
    // Another node can have started before this one has replaced its data.
    if (!this.isRestoredInPlace()) this.useRestored();
    const file = join(this.#path('previous'), 'snap/db');
    if (!existsSync(file) || record.undo === undefined) return undefined;
    try {
      const status = await runProgram(
        await obtainToolByName('etcdutl'),
        'snapshot',
        'status',
        file,
        '-w=json',
      );
      const [, revision = ''] = /"revision":(\d+)/.exec(status) ?? [];
      await this.#build('copy', { file, revision }, record, record.undo.revision);
      rmSync(join(this.folder, 'copy'), { recursive: true, force: true });
      moveDurably(join(this.#unfinished, 'copy'), join(this.folder, 'copy'));
      rmdirSync(this.#unfinished);
      return revision;
    } catch (error) {
      this.#report(`warning: the previous data cannot get a higher revision: ${reasonOf(error)}`);
      return undefined;
    }
  }

  usePrevious(usesCopy: boolean): void {
    if (!existsSync(this.#undoMark)) {
      if (this.isRestoredInPlace() && existsSync(this.#inUse)) moveDurably(this.#inUse, this.#path('undone'));
      mkdirSync(this.#undoMark);
      syncToDisk(this.folder);
    }
    const source = this.#path(usesCopy ? 'copy' : 'previous');
    if (existsSync(source) && !existsSync(this.#inUse)) moveDurably(source, this.#inUse);
    // The bucket has the first, and `previous` or `member` has the second.
    for (const unused of ['restored', 'copy'])
      rmSync(join(this.folder, unused), { recursive: true, force: true });
  }

  /** For a restore that has ended before this node stopped anything. */
  discardPrepared(): void {
    rmSync(join(this.folder, 'restored'), { recursive: true, force: true });
    this.tidy();
  }

  /** Deletes `folder` if no data is left in it. */
  tidy(): void {
    const hasData = (name: string): boolean => existsSync(join(this.folder, name, 'member'));
    if (existsSync(this.folder) && !readdirSync(this.folder).some(hasData))
      rmSync(this.folder, { recursive: true });
  }
}
