/** Runs `zonewright op` against a real S3 server and a real Temporal server, and counts its requests to S3. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { storeMutations } from '../../../activities/store/store-mutations.ts';
import { HOUR, MINUTE } from '../../../domain/durations.ts';
import { operationIndexKey } from '../../../domain/store/operation-index.ts';
import { inActivity } from '../../activities/run-handler.ts';
import { BUCKET, CREDENTIALS, openTestStore, REGION, type TestStore } from '../../machine/stand-ins.ts';
import { zonewright } from './cli.ts';
import { ToyOperations } from './toy-operations.ts';

export const ago = (ms: number): Date => new Date(Date.now() - ms);

export const recordOf = (operation: string, endedAt: Date, outcome = 'done', tookMs = MINUTE) => ({
  operation,
  workflowId: operation.slice(0, -9),
  type: 'ToyZone',
  input: { actor: 'alice' },
  startedAt: new Date(endedAt.getTime() - tookMs).toISOString(),
  endedAt: endedAt.toISOString(),
  outcome,
  steps: [],
});

/** 50,000 operations that ended between two hours and two days ago. */
export const oldOperations = (): { readonly operation: string; readonly endedAt: Date }[] =>
  Array.from({ length: 50_000 }, (_, n) => ({
    operation: `old-${n}.ffffffff`,
    endedAt: ago(2 * HOUR + n * 3_000),
  }));

export class CountedStore implements AsyncDisposable {
  readonly toys: ToyOperations;
  readonly #store: TestStore;
  #requests = 0;
  readonly #counter = createServer((incoming, response) => {
    this.#requests += 1;
    const { method, headers } = incoming;
    const forwarded = request(`${this.#store.endpoint}${incoming.url}`, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    incoming.pipe(forwarded);
  });

  private constructor(store: TestStore, toys: ToyOperations) {
    this.#store = store;
    this.toys = toys;
  }

  static async open(): Promise<CountedStore> {
    const opened = new CountedStore(await openTestStore(), await ToyOperations.open());
    await once(opened.#counter.listen(0, '127.0.0.1'), 'listening');
    const endpoint = `http://127.0.0.1:${(opened.#counter.address() as AddressInfo).port}`;
    const { accessKeyId, secretAccessKey } = CREDENTIALS;
    opened.toys.writeContext(undefined, 'toy', {
      aws: { region: REGION, endpoint, credentials: { accessKeyId, secretAccessKey } },
      store: { bucket: BUCKET },
    });
    return opened;
  }

  async op(...args: string[]): Promise<{ stdout: string; requests: number }> {
    this.#requests = 0;
    const { code, stdout, stderr } = await zonewright(['op', ...args], { env: this.toys.env });
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stderr, /Cannot read/);
    return { stdout, requests: this.#requests };
  }

  /** Writes a record with the activity of today's workers. */
  async writeRecord(content: ReturnType<typeof recordOf>): Promise<void> {
    const activities = storeMutations({ s3: this.#store.client }, { bucket: BUCKET });
    await inActivity(() => activities['record.write']({ operation: content.operation, content }));
  }

  /** Stores a record without an index entry, as releases up to 0.2.0 do. */
  storeRecord(operation: string, endedAt: Date): void {
    this.#storeAt(endedAt, `operations/${operation}/1.json`, JSON.stringify(recordOf(operation, endedAt)));
  }

  storeIndexEntry(operation: string, endedAt: Date): void {
    this.#storeAt(endedAt, operationIndexKey({ operation, endedAt, number: 1 }), '');
  }

  /** Writes an object into the S3 server's folder, which is fast and can backdate it. */
  #storeAt(time: Date, key: string, text: string): void {
    const path = join(this.#store.bucketFolder, key);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    utimesSync(path, time, time);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#counter.close();
    await Promise.all([this.#store[Symbol.asyncDispose](), this.toys.close()]);
  }
}
