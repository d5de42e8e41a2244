/** Runs toy operations on a real Temporal server, and provides a CLI context that points at it. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Client } from '@temporalio/client';
import { stringify } from 'yaml';
import type { ToyCloud } from '../../workflows/toy-cloud.ts';
import { ToyRuntime, type Run } from '../../workflows/toy-runtime.ts';
import type { ToyInput } from '../../workflows/toys-row.ts';

export interface ToyRun extends Run {
  readonly id: string;
}

export class ToyOperations {
  readonly #frame: ToyRuntime;
  readonly #folder = mkdtempSync(join(tmpdir(), 'zonewright-cli-op-'));

  private constructor(frame: ToyRuntime) {
    this.#frame = frame;
    this.writeContext(frame.env.address);
  }

  /** @param uiPort port of the Temporal UI (default: no UI) */
  static async open(uiPort?: number): Promise<ToyOperations> {
    return new ToyOperations(await ToyRuntime.openReal([], undefined, undefined, uiPort));
  }

  /** Environment variables that select this server's context. */
  get env(): Record<string, string> {
    return {
      ZONEWRIGHT_HOME: this.#folder,
      ZONEWRIGHT_CONTEXT: 'toy',
      ZONEWRIGHT_SANDBOX_HOME: join(this.#folder, 'no-sandbox'),
      ZONEWRIGHT_ACTOR: 'carol@example.com',
    };
  }

  get address(): string {
    return this.#frame.env.address;
  }

  writeContext(address = this.#frame.env.address, name = 'toy', more: object = {}): void {
    const contexts = join(this.#folder, 'contexts');
    mkdirSync(contexts, { recursive: true });
    const context = {
      temporal: {
        address,
        namespace: this.#frame.env.namespace ?? 'default',
        ui: 'https://temporal.example.com/',
      },
      aws: { region: 'us-east-1' },
      store: { bucket: 'toy-store' },
      environment: { name: 'toy', domain: 'toy.example.com' },
      ...more,
    };
    writeFileSync(join(contexts, `${name}.yaml`), stringify(context));
  }

  get client(): Client {
    return this.#frame.env.client;
  }

  async start(
    input: Partial<ToyInput> = {},
    prepare?: (cloud: ToyCloud) => void,
    id?: string,
  ): Promise<ToyRun> {
    return this.startToy('ToyZone', input, prepare, id);
  }

  async startToy(
    type: string,
    input: Partial<ToyInput>,
    prepare?: (cloud: ToyCloud) => void,
    id?: string,
  ): Promise<ToyRun> {
    const run = await this.#frame.start(type, input, prepare, id);
    return { ...run, id: run.workflowId };
  }

  startWorker(): Promise<void> {
    return this.#frame.startWorker();
  }

  stopWorker(): Promise<void> {
    return this.#frame.stopWorker();
  }

  async close(): Promise<void> {
    await this.#frame.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
