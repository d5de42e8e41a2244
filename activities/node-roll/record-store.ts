/** Reads and writes the ConfigMap with a roll's progress. */
import type { V1ConfigMap } from '@kubernetes/client-node';
import { ZonewrightError } from '../../domain/errors.ts';
import {
  ROLL_OBJECT,
  rollRecordSchema,
  type ActiveNode,
  type RollRecord,
} from '../../domain/node-roll/record.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { retryOnConflict, undefinedIf404 } from '../cloud/kubernetes/errors.ts';

const DATA_FIELD = 'progress.json';
const REQUEST_MS = 20_000;

export class RecordStore {
  readonly #access: KubernetesAccess;
  readonly #holder: string;
  #writes: Promise<unknown> = Promise.resolve();

  constructor(access: KubernetesAccess, holder: string) {
    this.#access = access;
    this.#holder = holder;
  }

  /** No abort cancels a request, because the end of an action must be recorded all the same. */
  get #core() {
    return connectKubernetes(this.#access, AbortSignal.timeout(REQUEST_MS)).core;
  }

  #readObject(): Promise<V1ConfigMap | undefined> {
    return undefinedIf404(this.#core.readNamespacedConfigMap(ROLL_OBJECT));
  }

  async find(): Promise<RollRecord | undefined> {
    return recordIn(await this.#readObject());
  }

  /** @throws {ZonewrightError} `Fenced` unless the record is this process's */
  async read(): Promise<RollRecord> {
    return this.#own(await this.find());
  }

  async readNode(name: string): Promise<{ readonly record: RollRecord; readonly node: ActiveNode }> {
    const record = await this.read();
    return { record, node: activeNodeOf(record, name) };
  }

  #own(record: RollRecord | undefined): RollRecord {
    if (record?.holder === this.#holder) return record;
    throw new ZonewrightError(
      'Fenced',
      `Cannot go on: the roll's ConfigMap has been ${record ? `taken over by ${record.holder}` : 'deleted'}`,
    );
  }

  /** Makes the record this process's, so that an earlier process which wakes up can change it no more. */
  claim(change: (record: RollRecord | undefined) => Omit<RollRecord, 'holder'>): Promise<RollRecord> {
    const write = async (): Promise<RollRecord> => {
      const object = await this.#readObject();
      const record = { ...change(recordIn(object)), holder: this.#holder } as RollRecord;
      const body = {
        metadata: object?.metadata ?? { ...ROLL_OBJECT },
        data: { [DATA_FIELD]: JSON.stringify(record) },
      };
      await (object
        ? this.#core.replaceNamespacedConfigMap({ ...ROLL_OBJECT, body })
        : this.#core.createNamespacedConfigMap({ namespace: ROLL_OBJECT.namespace, body }));
      return record;
    };
    const written = this.#writes.then(() => retryOnConflict(write));
    this.#writes = written.catch(() => undefined);
    return written;
  }

  update(change: (record: RollRecord) => RollRecord): Promise<RollRecord> {
    return this.claim((record) => change(this.#own(record)));
  }

  updateNode(
    name: string,
    change: (node: ActiveNode, record: RollRecord) => Partial<ActiveNode>,
  ): Promise<RollRecord> {
    return this.update((record) => {
      const node = activeNodeOf(record, name);
      const changed = { ...node, ...change(node, record) } as ActiveNode;
      return { ...record, active: record.active.map((one) => (one === node ? changed : one)) };
    });
  }

  async delete(): Promise<void> {
    const object = await this.#readObject();
    this.#own(recordIn(object));
    const body = { preconditions: { resourceVersion: object?.metadata?.resourceVersion ?? '' } };
    await this.#core.deleteNamespacedConfigMap({ ...ROLL_OBJECT, body });
  }
}

/** Any client of Temporal can send a task, so a node's name in one proves nothing. */
function activeNodeOf({ active }: RollRecord, name: string): ActiveNode {
  const node = active.find((one) => one.name === name);
  if (node === undefined)
    throw new ZonewrightError('Conflict', `Cannot roll "${name}": it is not that node's turn`);
  return node;
}

function recordIn(object: V1ConfigMap | undefined): RollRecord | undefined {
  try {
    return object && rollRecordSchema.parse(JSON.parse(object.data?.[DATA_FIELD] ?? ''));
  } catch {
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot read the ConfigMap ${ROLL_OBJECT.namespace}/${ROLL_OBJECT.name}: it is damaged, or a later version of zonewright has written it`,
    );
  }
}
