/** Keeps the standby list of each worker node in the zone store up to date. See `domain/services/state/standby.ts`. */
import { listFolders, listObjects } from '../connections/zone-store.ts';
import type { PlanOf } from '../domain/resources/index.ts';
import { servicesRecordKey } from '../domain/services/state/record.ts';
import {
  STANDBY_LIST_ID,
  standbyServicesByNode,
  type StandbyService,
} from '../domain/services/state/standby.ts';
import { currentServicesRecord, zoneStateOf } from '../domain/services/state/zone-state.ts';
import { FORMAT_METADATA } from '../domain/store/formats.ts';
import type { WorkerAwsClients } from '../activities/cloud/aws/clients.ts';
import { MAX_LARGE_OBJECT_BYTES, putObject, readObject } from '../activities/cloud/store/objects.ts';
import { readZoneServices } from '../activities/cloud/store/services.ts';
import { machineStoreKeys } from '../activities/pki/machine-document.ts';

/** Each changed list causes signing requests. A large pool must not delay the requests of instances that are waiting. */
const MAX_WRITES_PER_ZONE = 10;

const listText = (services: readonly StandbyService[] = []): string =>
  JSON.stringify({ format: 1, services });

export class StandbyLists {
  readonly #store: Pick<WorkerAwsClients, 's3'>;
  readonly #bucket: string;
  /** By zone, the lists that are known to be in the zone store, by key. */
  readonly #stored = new Map<string, ReadonlyMap<string, string>>();

  constructor(store: Pick<WorkerAwsClients, 's3'>, bucket: string) {
    this.#store = store;
    this.#bucket = bucket;
  }

  /** Writes the lists that have changed. Returns the problems: a failure in one zone does not affect the others. */
  async update(signal: AbortSignal): Promise<readonly string[]> {
    const problems: string[] = [];
    for (const zone of await listFolders(this.#store, this.#bucket, 'zones/'))
      await this.#updateZone(zone, signal).catch((error: unknown) =>
        problems.push(`"${zone}": ${(error as Error).message}`),
      );
    return problems;
  }

  async #updateZone(zone: string, signal: AbortSignal): Promise<void> {
    const before = this.#stored.get(zone);
    const stored = new Map<string, string>();
    let writes = 0;
    for (const [key, text] of await this.#wantedLists(zone, signal)) {
      const name = { bucket: this.#bucket, key };
      const existing = before?.get(key) ?? (await this.#read(key, signal));
      const isDue = existing !== text && writes++ < MAX_WRITES_PER_ZONE;
      if (isDue)
        await putObject(this.#store.s3, name, text, undefined, { signal, metadata: FORMAT_METADATA });
      stored.set(key, isDue ? text : existing);
    }
    this.#stored.set(zone, stored);
  }

  /** A node can write its own list. One that cannot be read is replaced, and does not hold up the other nodes. */
  #read(key: string, signal: AbortSignal): Promise<string> {
    return readObject(this.#store.s3, { bucket: this.#bucket, key }, signal, MAX_LARGE_OBJECT_BYTES).then(
      (object) => object?.text ?? listText(),
      () => '',
    );
  }

  async #wantedLists(zone: string, signal: AbortSignal): Promise<(readonly [key: string, text: string])[]> {
    const bucket = this.#bucket;
    // The folder of an attached cluster has neither services nor a manifest.
    if ((await listObjects(this.#store, bucket, servicesRecordKey(zone))).length === 0) return [];
    const { manifest, stored } = await readZoneServices(this.#store.s3, { bucket, zone }, signal);
    if (manifest.state !== 'active') return [];
    const { workers } = zoneStateOf(manifest, stored?.record);
    const byNode = standbyServicesByNode(currentServicesRecord(manifest, stored?.record), workers);
    return manifest.made.flatMap(({ kind, plan, ref }) => {
      if (kind !== 'machine-certificates' || ref === undefined) return [];
      const machine = plan as PlanOf<'machine-certificates'>;
      if (machine.role !== 'worker') return [];
      return [[machineStoreKeys(machine).secrets(STANDBY_LIST_ID), listText(byNode.get(machine.instanceId))]];
    });
  }
}
