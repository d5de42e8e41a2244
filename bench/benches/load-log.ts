/** The files that the load benchmark shares with its worker processes (`load-process.ts`). */
import { closeSync, openSync, readSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

interface Request {
  readonly zone: string;
  readonly askedAt: number;
}

interface Mutation {
  readonly id: string;
  readonly zone: string;
  readonly fence: number;
}

export class LoadLog {
  /** The operations that have requested their lock, by workflow id. */
  readonly requests = new Map<string, Request>();
  /** The workflow ids of the operations that have made their mutation. */
  readonly ran = new Set<string>();
  /** When an operation last made its first request or mutation. */
  changedAt = Date.now();
  readonly #mutations: Mutation[] = [];
  readonly #log: string;
  readonly #go: string;
  #offset = 0;

  constructor(folder: string) {
    this.#log = join(folder, 'log');
    this.#go = join(folder, 'go');
    writeFileSync(this.#log, '');
  }

  /** Makes each lock holder wait before its mutation. */
  holdZones(): void {
    rmSync(this.#go, { force: true });
    this.update();
  }

  releaseZones(): void {
    writeFileSync(this.#go, '');
  }

  /** Reads the lines that the workers have appended. */
  update(): void {
    const buffer = Buffer.alloc(statSync(this.#log).size - this.#offset);
    if (buffer.length === 0) return;
    const file = openSync(this.#log, 'r');
    readSync(file, buffer, { position: this.#offset });
    closeSync(file);
    this.#offset += buffer.lastIndexOf('\n') + 1;
    const before = this.requests.size + this.ran.size;
    for (const line of buffer.toString().split('\n').slice(0, -1)) {
      const [kind, id = '', zone = '', number] = line.split(' ');
      if (kind === 'mutation') {
        this.#mutations.push({ id, zone, fence: Number(number) });
        this.ran.add(id);
      } else if (!this.requests.has(id)) this.requests.set(id, { zone, askedAt: Number(number) });
    }
    if (this.requests.size + this.ran.size > before) this.changedAt = Date.now();
  }

  /** The operations that have not run, although one that asked later in their zone has. */
  passedOver(): Set<string> {
    const zones = Map.groupBy(this.#mutations, ({ zone }) => zone);
    const isPassedOver = ({ zone, askedAt }: Request): boolean =>
      (zones.get(zone) ?? []).some((one) => (this.requests.get(one.id)?.askedAt ?? 0) > askedAt);
    const waiting = [...this.requests].filter(([id]) => !this.ran.has(id));
    return new Set(waiting.filter(([, request]) => isPassedOver(request)).map(([id]) => id));
  }

  /** Counts the operations that ran under two leases. Temporal may repeat a killed worker's activity under the same one. */
  countRunTwice(): number {
    const operations = [...Map.groupBy(this.#mutations, ({ id }) => id).values()];
    return operations.filter((own) => new Set(own.map(({ fence }) => fence)).size > 1).length;
  }

  /** Counts the mutations whose lease was not newer than that of the previous operation in their zone. */
  countOverlapping(): number {
    const overlaps = (one: Mutation, previous?: Mutation): boolean =>
      previous !== undefined && previous.id !== one.id && one.fence <= previous.fence;
    const zones = [...Map.groupBy(this.#mutations, ({ zone }) => zone).values()];
    return zones.flatMap((zone) => zone.filter((one, at) => overlaps(one, zone[at - 1]))).length;
  }
}
