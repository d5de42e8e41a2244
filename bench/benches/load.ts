/**
 * Many open operations on a Temporal cluster. One pass grows one population through the sizes, and kills workers at each.
 *
 * `LOAD_SIZES=100,1000` selects other sizes. `LOAD_DRAIN=1` then runs every open operation to its end.
 */
import { CreateBucketCommand, PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { status } from '@grpc/grpc-js';
import { isGrpcServiceError, type Client } from '@temporalio/client';
import { tsToMs } from '@temporalio/common/time';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pMap from 'p-map';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { KillableWorker } from '../../test/faults/harness/worker.ts';
import { REGION, startS3 } from '../../test/sandbox/aws-proxy-fixture.ts';
import { TemporalCluster } from '../../test/system/temporal-cluster.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import { formatValue, Measurements, median, type Unit } from '../measurement.ts';
import { processorSeconds, sum } from '../processes.ts';
import { DEFAULT_REQUEST_TIMEOUTS } from '../home.ts';
import { LoadLog } from './load-log.ts';

const ZONES = 16;
const NAMESPACE = 'load';
const BUCKET = 'load-store';
const COMMON_INPUT = { environment: 'load', onFailure: 'roll-back', bucket: BUCKET };
const BACKUP_EVERY_MS = 5_000;
/**
 * The number of clients. Each starts its next operation once the previous one has requested its lock. More are no faster
 * on two cores: Temporal then misses its internal deadlines, and each task that it loses waits for a 30 s timeout.
 */
const CLIENTS = 8;
/** An operation checks its request 20 s after it has queued. That is part of queueing, not of admission. */
const FIRST_CHECK_MS = 25_000;
/** Each rate is measured over this many operations. */
const SAMPLE = 96;
const PROGRESS_EVERY_MS = 20_000;
/** A run gives up after this long without progress. It is longer than a queued operation's longest check interval. */
const STALL_MS = 31 * 60_000;
/** The test harness shortens these, so set them back to the workers' defaults. */
const DEFAULT_TIMEOUTS = { ...DEFAULT_REQUEST_TIMEOUTS, ZONEWRIGHT_POLL_MS: '2000' };

export const load = loadBench('load', '100,1000');
/** A benchmark of its own, because one pass takes an hour on two cores. */
export const largeLoad = loadBench('large-load', '10000');

function loadBench(name: string, defaultSizes: string): Bench {
  return {
    name,
    what: `Open operations over ${ZONES} zones on a Temporal cluster, while a Temporal worker is killed`,
    async run({ repeat, say }) {
      const sizes = readSizes(process.env['LOAD_SIZES'] ?? defaultSizes);
      const figures = new Measurements();
      for (let round = 0; round < repeat; round++)
        await withControlPlane((plane) => new Pass(plane, figures, say).run(sizes));
      return figures.all();
    },
  };
}

function readSizes(text: string): number[] {
  const sizes = text.split(',').map(Number);
  if (sizes.every((size, at) => Number.isInteger(size) && size > (sizes[at - 1] ?? 99))) return sizes;
  throw new TypeError(
    `Cannot use LOAD_SIZES "${text}": expected rising numbers from 100, such as "100,1000"`,
  );
}

const KINDS = ['workflows', 'aws', 'keeper'] as const;
type Kind = (typeof KINDS)[number];
type Replica = Readonly<Record<Kind, KillableWorker>>;

interface ControlPlane {
  readonly client: Client;
  /** Two replicas of each kind of worker. */
  readonly replicas: readonly [Replica, Replica];
  readonly log: LoadLog;
}

/** Runs `body` with a new cluster, a new zone store and the worker processes. */
async function withControlPlane(body: (plane: ControlPlane) => Promise<void>): Promise<void> {
  const { codePath } = await workflowBundle(['bench/workflows/load.ts']);
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'zonewright-load-')), (path) =>
    rmSync(path, { recursive: true }),
  );
  const cluster = stack.use(await TemporalCluster.start());
  // Without the AWS API proxy: real S3 has none, and it would take processor time from the workers.
  const store = stack.adopt(await startS3(folder), (one) => one.stop());
  const aws = { region: REGION, endpoint: store.url, credentials: store.root };
  // The SDK adds a field to the credentials, which a context would refuse.
  const { s3 } = createAwsClients({ ...structuredClone(aws), requestTimeoutMs: 30_000 });
  await s3.send(new CreateBucketCommand({ Bucket: BUCKET }));
  await s3.send(
    new PutBucketVersioningCommand({ Bucket: BUCKET, VersioningConfiguration: { Status: 'Enabled' } }),
  );
  await cluster.setUpNamespace(NAMESPACE);
  const context = {
    temporal: cluster.contextSettings(NAMESPACE),
    aws,
    store: { bucket: BUCKET },
    environment: { name: 'load', domain: 'load.example.com' },
  };
  writeFileSync(join(folder, 'context'), JSON.stringify(context));
  const log = new LoadLog(folder);
  const command = [join(import.meta.dirname, 'load-process.ts'), folder, codePath];
  const newWorker = (kind: Kind) =>
    stack.adopt(new KillableWorker('plain', [...command, kind], DEFAULT_TIMEOUTS), (worker) => worker.kill());
  const newReplica = (): Replica => ({
    workflows: newWorker('workflows'),
    aws: newWorker('aws'),
    keeper: newWorker('keeper'),
  });
  const replicas = [newReplica(), newReplica()] as const;
  await Promise.all(replicas.flatMap(workersOf).map((worker) => worker.start()));
  await body({ client: cluster.client(NAMESPACE), replicas, log });
}

const workersOf = (replica: Replica): KillableWorker[] => Object.values(replica);

class Pass {
  readonly #plane: ControlPlane;
  readonly #figures: Measurements;
  readonly #say: BenchOptions['say'];
  readonly #began = Date.now();
  readonly #started: string[] = [];
  #size = 0;
  readonly #peakMiB: Record<Kind, number> = { workflows: 0, aws: 0, keeper: 0 };

  constructor(plane: ControlPlane, figures: Measurements, say: BenchOptions['say']) {
    this.#plane = plane;
    this.#figures = figures;
    this.#say = (line) => say(`${Math.round(secondsSince(this.#began))} s: ${line}`);
  }

  async run(sizes: readonly number[]): Promise<void> {
    const { client, log } = this.#plane;
    const schedule = await scheduleBackups(client);
    const progress = setInterval(
      () => this.#say(`${log.requests.size} queued so far, ${log.ran.size} run`),
      PROGRESS_EVERY_MS,
    );
    try {
      for (const size of sizes) {
        this.#size = size;
        await this.#grow(size - SAMPLE);
        await schedule.unpause();
        const from = Date.now();
        const finish = this.#startRate('queued');
        finish(await this.#grow(size));
        await sleep(FIRST_CHECK_MS);
        await this.#admit();
        log.holdZones();
        const delays = await backupDelays(client, from, Date.now());
        await schedule.pause();
        this.#add('backup delay, median', median(delays), 's', 5);
        this.#add('backup delay, longest', Math.max(...delays), 's', 5);
        await this.#killWorker();
        if (size === sizes.at(-1) && process.env['LOAD_DRAIN'] === '1')
          await this.#waitUntil('all operations have run', () => log.ran.size === this.#started.length);
        log.holdZones();
        this.#readMemory();
        for (const kind of KINDS) this.#add(`memory, ${kind}`, this.#peakMiB[kind], 'MiB', 1024);
        await this.#audit();
      }
    } finally {
      clearInterval(progress);
    }
  }

  #add(name: string, value: number, unit: Unit, target?: number): void {
    this.#figures.add(name, value, {
      unit,
      group: `${this.#size}`,
      ...(target === undefined ? {} : { target }),
    });
    this.#say(`${this.#size} operations, ${name}: ${formatValue(value, unit)}`);
  }

  /** Starts to measure a phase. The result records its rate, and the processor time of one of its operations. */
  #startRate(name: string): (operations: number) => void {
    const workers = this.#plane.replicas.flatMap(workersOf);
    const workersMs = () =>
      1000 * sum(workers.map(({ pid }) => processorSeconds(readFileSync(`/proc/${pid}/stat`, 'utf8'))));
    const machineMs = () => sum(cpus().map(({ times }) => times.user + times.nice + times.sys + times.irq));
    const before = { at: Date.now(), workers: workersMs(), machine: machineMs() };
    return (operations) => {
      this.#add(name, operations / secondsSince(before.at), 'per s');
      this.#add(`${name}, CPU of the machine`, (machineMs() - before.machine) / operations, 'ms');
      this.#add(`${name}, CPU of the workers`, (workersMs() - before.workers) / operations, 'ms');
    };
  }

  #readMemory(): void {
    for (const replica of this.#plane.replicas)
      for (const kind of KINDS)
        this.#peakMiB[kind] = Math.max(this.#peakMiB[kind], peakMemoryMiB(replica[kind]));
  }

  /** Starts operations until `size` are open, and returns how many it started. */
  async #grow(size: number): Promise<number> {
    const { client, log } = this.#plane;
    const first = this.#started.length;
    const numbers = Array.from({ length: size + log.ran.size - first }, (_, at) => first + at);
    const start = async (number: number): Promise<void> => {
      const id = `load-${number}`;
      this.#started.push(id);
      await startOperation(client, id, number % ZONES);
      await this.#waitUntil(`${id} has requested its lock`, () => log.requests.has(id));
    };
    await pMap(numbers, start, { concurrency: CLIENTS });
    return numbers.length;
  }

  /** Lets the zones work through their queues. The first operation of each zone holds its lock already. */
  async #admit(): Promise<void> {
    const { log } = this.#plane;
    const count = Math.min(SAMPLE, Math.floor(this.#size / 3));
    const wanted = log.ran.size + ZONES + count;
    log.releaseZones();
    await this.#waitUntil('the lock holders have run', () => log.ran.size >= wanted - count);
    const finish = this.#startRate('admitted');
    await this.#waitUntil('the sample is admitted', () => log.ran.size >= wanted);
    finish(count);
  }

  /** Kills a worker of each kind in the middle of its work, restarts them, and waits until each zone has passed its lock on. */
  async #killWorker(): Promise<void> {
    const { log, replicas } = this.#plane;
    const workers = workersOf(replicas[0]);
    this.#readMemory();
    const resumed = log.ran.size + ZONES / 2;
    log.releaseZones();
    await this.#waitUntil('the zones are running operations', () => log.ran.size >= resumed);
    await Promise.all(workers.map((worker) => worker.kill()));
    const from = Date.now();
    const before = new Set(log.ran);
    this.#say('killed one worker of each kind');
    await Promise.all(workers.map((worker) => worker.start()));
    const zones = Map.groupBy(
      [...log.requests].filter(([id]) => !before.has(id)),
      ([, { zone }]) => zone,
    );
    const hasRecovered = (queue: readonly (readonly [string, unknown])[]) =>
      queue.filter(([id]) => log.ran.has(id)).length >= Math.min(2, queue.length);
    await this.#waitUntil('every zone has recovered', () => [...zones.values()].every(hasRecovered));
    this.#add('recovery', secondsSince(from), 's');
  }

  /** Counts as lost each operation that was passed over in its queue, or is neither open nor completed after its mutation. */
  async #audit(): Promise<void> {
    const { client, log } = this.#plane;
    const open = new Set<string>();
    const query = 'WorkflowType = "LabelNode" AND ExecutionStatus = "Running"';
    for await (const { workflowId } of client.workflow.list({ query })) open.add(workflowId);
    const passedOver = log.passedOver();
    const isLost = async (id: string): Promise<boolean> => {
      if (passedOver.has(id)) return true;
      if (open.has(id)) return false;
      // The list can lag behind.
      const { name } = (await client.workflow.getHandle(id).describe()).status;
      return name !== 'RUNNING' && !(name === 'COMPLETED' && log.ran.has(id));
    };
    const lost = (await pMap(this.#started, isLost, BOUNDED_CONCURRENCY)).filter(Boolean);
    this.#add('run', log.ran.size, 'operations');
    this.#add('lost', lost.length, 'operations', 0);
    this.#add('run twice', log.countRunTwice(), 'operations', 0);
    this.#add('overlapping', log.countOverlapping(), 'operations', 0);
  }

  /** @throws {Error} if no operation is queued or run for a long time, or if a worker has exited */
  async #waitUntil(what: string, isDone: () => boolean): Promise<void> {
    const { log } = this.#plane;
    for (log.update(); !isDone(); log.update()) {
      const idleMs = Date.now() - log.changedAt;
      if (idleMs > PROGRESS_EVERY_MS) this.#readMemory();
      if (idleMs > STALL_MS) throw new Error(`Timed out waiting until ${what}`);
      await sleep(100);
    }
  }
}

const secondsSince = (from: number): number => (Date.now() - from) / 1000;

const startOperation = (client: Client, workflowId: string, zone: number) =>
  client.workflow.start('LabelNode', {
    taskQueue: TASK_QUEUES.workflows,
    workflowId,
    args: [
      {
        ...COMMON_INPUT,
        actor: 'bench',
        approvedPlan: 'approved',
        zone: `zone${10 + zone}`,
        machine: 'worker-1',
        labels: { load: 'yes' },
      },
    ],
  });

/** The zone does not exist, so each backup ends after its first activity, which reads the zone's manifest. */
const scheduleBackups = (client: Client) =>
  client.schedule.create({
    scheduleId: 'backups',
    spec: { intervals: [{ every: BACKUP_EVERY_MS }] },
    policies: { overlap: 'ALLOW_ALL' },
    state: { paused: true },
    action: {
      type: 'startWorkflow',
      workflowType: 'EtcdBackupRestore',
      workflowId: 'backup',
      taskQueue: TASK_QUEUES.workflows,
      args: [{ ...COMMON_INPUT, actor: 'schedule:backups', zone: 'zone10' }],
    },
  });

/** For each backup that was due in a period: the seconds from its scheduled time to the start of its first activity. */
function backupDelays(client: Client, from: number, to: number): Promise<number[]> {
  const times: number[] = [];
  for (let at = Math.ceil(from / BACKUP_EVERY_MS) * BACKUP_EVERY_MS; at <= to; at += BACKUP_EVERY_MS)
    times.push(at);
  const delayOf = async (scheduled: number): Promise<number> => {
    // Temporal appends the scheduled time to the workflow id.
    const id = `backup-${new Date(scheduled).toISOString().replace('.000', '')}`;
    for (; Date.now() - scheduled < to - from + STALL_MS; await sleep(500)) {
      const history = await client.workflow
        .getHandle(id)
        .fetchHistory()
        .catch((error: unknown) => {
          if (!isGrpcServiceError(error) || error.code !== status.NOT_FOUND) throw error;
        });
      const started = history?.events?.find((event) => event.activityTaskStartedEventAttributes);
      if (started) return (tsToMs(started.eventTime) - scheduled) / 1000;
    }
    throw new Error(`Timed out waiting for the first activity of "${id}"`);
  };
  return pMap(times, delayOf, BOUNDED_CONCURRENCY);
}

/** @throws {Error} with the worker's log if it has exited, as it does when it runs out of memory */
function peakMemoryMiB({ pid, log }: KillableWorker): number {
  try {
    return Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
  } catch (error) {
    throw new Error(`Cannot read a worker's memory: it has exited; its log ends with:\n${log}`, {
      cause: error,
    });
  }
}
