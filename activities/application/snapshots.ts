/** Before a release changes an object, it saves the object in a Secret. An undo takes back only the release's own changes. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { applyRank } from '../../domain/applications/bundle.ts';
import type { Stay } from '../../domain/applications/way-back.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { printable } from '../../domain/text/printable.ts';
import { MANAGED_BY_LABEL } from '../../domain/services/kubernetes/objects.ts';
import { withoutContent } from '../cloud/kubernetes/objects-api.ts';
import {
  APPLICATION_LABEL,
  CONCURRENT_REQUESTS,
  RECORDS_NAMESPACE,
  type ApplicationCluster,
} from './cluster.ts';
import { ObjectUndo } from './restore-object.ts';
import type { Snapshot } from './snapshot.ts';
import { mapWrites } from '../runtime/map-writes.ts';
import { valueAt } from '../../domain/unknown-values.ts';

const OPERATION_LABEL = 'zonewright.dev/release';
const MAX_NAMED_FIELDS = 5;
const SECRETS = { apiVersion: 'v1', kind: 'Secret', namespace: RECORDS_NAMESPACE };

export class Snapshots {
  /** What `restore` has left. */
  readonly stays: Stay[] = [];
  readonly #operationId: string;
  readonly #cluster: ApplicationCluster;
  readonly #operation: string;

  constructor(cluster: ApplicationCluster, operation: string) {
    this.#cluster = cluster;
    this.#operationId = operation;
    this.#operation = sha256Hex(operation).slice(0, 16);
  }

  /** Only the first snapshot of an object counts, so a retry does not save the release's own change. */
  async save(snapshot: Snapshot): Promise<void> {
    const { apiVersion, kind, namespace, name } = snapshot.ref;
    const id = sha256Hex([this.#cluster.application, apiVersion, kind, namespace, name].join(' ')).slice(
      0,
      16,
    );
    const labels = {
      ...MANAGED_BY_LABEL,
      [APPLICATION_LABEL]: this.#cluster.application,
      [OPERATION_LABEL]: kind === 'PersistentVolumeClaim' ? this.#claimsLabel : this.#operation,
    };
    const metadata = { name: `zonewright-undo-${this.#operation}-${id}`, labels };
    const data = { snapshot: gzipSync(JSON.stringify(snapshot)).toString('base64') };
    await this.#cluster.api.create({ apiVersion: 'v1', kind: 'Secret', metadata, data }, RECORDS_NAMESPACE);
  }

  async all(): Promise<Snapshot[]> {
    const secrets = await this.#cluster.list(SECRETS, this.#selector);
    return secrets.map((one) => {
      const text = gunzipSync(Buffer.from(String(valueAt(one, 'data.snapshot')), 'base64')).toString();
      return { ...(JSON.parse(text) as Snapshot), savedAt: String(one.metadata['creationTimestamp']) };
    });
  }

  /**
   * Puts back the objects that existed before, those that pods read first. One object's error does not hold up the others,
   * because restoring those may cure it, as with the application's own webhook.
   */
  async restore(snapshots: readonly Snapshot[]): Promise<void> {
    const errors: unknown[] = [];
    for (const one of snapshots.toSorted((a, b) => applyRank(a.ref) - applyRank(b.ref)))
      await this.#restoreOne(one).catch((error: unknown) => {
        errors.push(one.ref.kind === 'Secret' ? withoutContent(error) : error);
      });
    if (errors.length > 0) throw errors[0];
  }

  async #restoreOne(snapshot: Snapshot): Promise<void> {
    if (snapshot.before === undefined) return;
    const label = objectLabel(snapshot.ref);
    const stay = await new ObjectUndo(this.#cluster, snapshot, snapshot.before).run((fields) =>
      this.#cluster.addNotesOfUndo(this.#operationId, [
        `The undo has removed another writer's change, which depended on the release: ${label} (${printable(fields.slice(0, MAX_NAMED_FIELDS).join(', '))})`,
      ]),
    );
    if (stay) this.stays.push(stay);
  }

  /** @param whose `all` includes the snapshots that kept or terminated releases have left */
  async discard(whose: 'own' | 'all'): Promise<void> {
    const selector = whose === 'own' ? this.#selector : `${APPLICATION_LABEL}=${this.#cluster.application}`;
    const secrets = await this.#cluster.list(SECRETS, selector);
    await mapWrites(
      secrets,
      ({ metadata: { name } }) => this.#cluster.api.remove({ ...SECRETS, name }),
      CONCURRENT_REQUESTS,
    );
  }

  get #selector(): string {
    return `${APPLICATION_LABEL}=${this.#cluster.application},${OPERATION_LABEL} in (${this.#operation},${this.#claimsLabel})`;
  }

  /** The snapshots of volume claims have a label of their own. */
  get #claimsLabel(): string {
    return `${this.#operation}-claims`;
  }
}
