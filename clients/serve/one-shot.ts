/**
 * Runs one command for an attached cluster without `serve`: on a Temporal that keeps its state in memory, and with the
 * workers in this process. Only the bucket outlives the command, so the next command can run on any machine.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { constants, getPriority, setPriority } from 'node:os';
import { readAttachment } from '../../connections/attachments.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { readDocument } from '../../connections/zone-store.ts';
import { isAttachedClusterName } from '../../domain/attached-cluster.ts';
import { MINUTE } from '../../domain/durations.ts';
import { zoneLockDocumentKey } from '../../domain/lock/fence.ts';
import { lockStateSchema } from '../../domain/lock/leases.ts';
import { readClusterRecord } from '../../planning/etcd/attached-clusters.ts';
import { createProgressEstimator, obtainAllTools } from '../../toolchain/index.ts';
import { keepHeapSmall } from '../../connections/small-heap.ts';
import { mayTemporalBeUp } from '../../connections/temporal-probe.ts';
import { TemporaryTemporal } from './temporary-temporal.ts';

const STORE_CHECK_MS = 10_000;
/** The workflow would retry for a day, but no operator is watching a one-shot command. */
const STORE_OUTAGE_MS = MINUTE;
const LOCK_RELEASE_MS = 5_000;

/** True if a command for this zone or cluster must start a temporary Temporal and its workers. */
export async function isOneShot(context: ZonewrightContext, name: string): Promise<boolean> {
  if (!isAttachedClusterName(name) || readAttachment(context.name, name) === undefined) return false;
  return process.env['ZONEWRIGHT_ONE_SHOT'] === '1' || !(await mayTemporalBeUp(context));
}

export class OneShot {
  readonly #context: ZonewrightContext;
  readonly #cluster: string;
  readonly #report: (line: string) => void;
  readonly #stopping = new AbortController();
  readonly #failed = Promise.withResolvers<never>();
  #started: Promise<TemporalSession> | undefined;
  readonly #temporal = new TemporaryTemporal();
  /** Rejects if the operation cannot end: Temporal or a worker has failed, or the bucket stays down. */
  readonly failed: Promise<never> = this.#failed.promise;

  constructor(context: ZonewrightContext, cluster: string, report: (line: string) => void) {
    this.#context = context;
    this.#cluster = cluster;
    this.#report = report;
    this.failed.catch(() => undefined);
  }

  /** Starts Temporal and the workers on the first call. */
  session(): Promise<TemporalSession> {
    return (this.#started ??= this.#start());
  }

  async #start(): Promise<TemporalSession> {
    // etcd and the API server come first. The programs that this process starts inherit its priority.
    setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
    keepHeapSmall();
    const onProgress = createProgressEstimator((line) => this.#report(`tools: ${line}`));
    const tools = await obtainAllTools(['temporal', 'etcd', 'etcdutl'], { onProgress });
    this.#report('starting a temporary Temporal and its workers');
    this.#watch().catch(this.#failed.reject);
    return this.#temporal.start(this.#context, {
      program: tools.temporal,
      namespace: 'default',
      cluster: this.#cluster,
      report: this.#report,
      onFailure: this.#failed.reject,
    });
  }

  async #watch(): Promise<void> {
    const { signal } = this.#stopping;
    const readRecord = () =>
      withAws(this.#context, (aws) => readClusterRecord(aws, this.#context.store.bucket, this.#cluster));
    for (let answeredAt = Date.now(); await sleep(STORE_CHECK_MS, true, { signal }).catch(() => false);) {
      try {
        await readRecord();
        answeredAt = Date.now();
      } catch (cause) {
        if (Date.now() - answeredAt < STORE_OUTAGE_MS) continue;
        const message = `The bucket "${this.#context.store.bucket}" has been unusable for a minute; run the command again`;
        throw new ClientError('failed', message, { cause });
      }
    }
  }

  /**
   * Waits until the lock manager has recorded the lock's release. Otherwise the next restore would wait a minute for
   * in-flight requests.
   */
  async waitForLockRelease(): Promise<void> {
    const lock = { bucket: this.#context.store.bucket, key: zoneLockDocumentKey(this.#cluster) };
    for (const deadline = Date.now() + LOCK_RELEASE_MS; Date.now() < deadline; await sleep(100)) {
      const state = await withAws(this.#context, (aws) =>
        readDocument(aws, lock, lockStateSchema, 'fence'),
      ).catch(() => undefined);
      if (state === undefined || state.holders.length === 0) return;
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#started?.catch(() => undefined);
    await this.#temporal.stop();
  }
}
