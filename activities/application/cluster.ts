/** Reads an application's bundle (its Kubernetes manifests) and live objects, and stores the application's record. */
import { Context } from '@temporalio/activity';
import { hash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { FIELD_MANAGER, type BundledObject, type PackedBundle } from '../../domain/applications/bundle.ts';
import { deliveryName, type ReleaseRequest } from '../../domain/applications/release.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { parseExactJson } from '../../domain/input/exact-json.ts';
import type { ListedObject } from '../../domain/resources/service-objects.ts';
import { bundlesDeliveryId } from '../../domain/services/spec/deployment.ts';
import type { KubernetesObject, ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import type { ManagedFields } from '../cloud/kubernetes/field-managers.ts';
import {
  createKubernetesObjectClient,
  UnknownKind,
  type KubernetesObjectClient,
} from '../cloud/kubernetes/objects-api.ts';
import { objectsOfUnpackedBundle } from '../../domain/store/migrations/stateful-set-services.ts';
import type { ServicesAccess } from '../service/access.ts';
import { connectKubernetesClients, type KubernetesClients } from '../service/stateful-sets.ts';
import type { ZoneConnectionSettings } from '../zone-access.ts';
import { mapImagesOfObject } from '../../domain/registry-map.ts';

export type ApplicationAccess = ServicesAccess &
  Pick<ZoneConnectionSettings, 'readDelivered' | 'ingress' | 'resolveName'>;

export const APPLICATION_LABEL = 'zonewright.dev/application';
/** Where records and undo snapshots are kept, out of reach of an application's own users. */
export const RECORDS_NAMESPACE = 'kube-system';
export const CONCURRENT_REQUESTS = { concurrency: 8 };

/** The notes become part of the operation's error. */
const MAX_UNDO_NOTES = 20;

export interface LiveObject extends KubernetesObject {
  readonly metadata: KubernetesObject['metadata'] & {
    readonly uid: string;
    readonly resourceVersion: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly managedFields?: readonly ManagedFields[];
    readonly ownerReferences?: readonly {
      readonly kind: string;
      readonly name: string;
      readonly controller?: boolean;
    }[];
  };
}

/** The record is kept in the cluster, so that a restore brings it back together with the objects that it lists. */
export interface ApplicationRecord {
  /** The bundle whose objects were committed last. */
  readonly bundle?: string | undefined;
  /** The objects that the application may delete. Each object is listed before it is created. */
  readonly objects: readonly ListedObject[];
  /** The releases that have begun, and have been neither committed nor undone. */
  readonly operations: readonly string[];
  /** What the latest undo has left, and what it has removed of other writers' changes. Each note is a sentence. */
  readonly undone?: { readonly operation: string; readonly notes: readonly string[] } | undefined;
}

export const bundledRef = ({
  content: { apiVersion, kind, metadata },
  namespace,
}: BundledObject): ListedRef => ({
  apiVersion,
  kind,
  name: metadata.name,
  namespace,
});
type ListedRef = Pick<ListedObject, 'apiVersion' | 'kind' | 'name' | 'namespace'>;

const recordIn = (map: KubernetesObject | undefined): ApplicationRecord =>
  JSON.parse(
    (map?.['data'] as { record?: string } | undefined)?.record ?? '{"objects":[],"operations":[]}',
  ) as ApplicationRecord;

export class ApplicationCluster {
  readonly access: ApplicationAccess;
  readonly application: string;
  readonly api: KubernetesObjectClient;
  readonly dryRun: KubernetesObjectClient;
  readonly clients: KubernetesClients;
  readonly #namespaces = new Map<string, Promise<boolean>>();

  constructor(
    access: ApplicationAccess,
    application: string,
    signal: AbortSignal = Context.current().cancellationSignal,
  ) {
    this.access = access;
    this.application = application;
    this.api = createKubernetesObjectClient(access.kubernetes, signal, { manager: FIELD_MANAGER });
    this.dryRun = createKubernetesObjectClient(access.kubernetes, signal, {
      manager: FIELD_MANAGER,
      dryRun: true,
    });
    this.clients = connectKubernetesClients(access.kubernetes, signal);
  }

  /** Returns `undefined` if the object, or even its kind, does not exist. */
  read<T = unknown>(ref: ObjectRef): Promise<(LiveObject & T) | undefined> {
    return undefinedIf404(this.api.read(ref) as Promise<LiveObject & T>).catch((error: unknown) => {
      if (error instanceof UnknownKind) return undefined;
      throw error;
    });
  }

  async list<T = unknown>(
    type: Omit<ObjectRef, 'name'>,
    labelSelector?: string,
  ): Promise<(LiveObject & T)[]> {
    const { apiVersion, kind } = type;
    const items = (await this.api.list(type, labelSelector)) as (LiveObject & T)[];
    return items.map((one) => ({ ...one, apiVersion, kind }));
  }

  hasNamespace(name: string): Promise<boolean> {
    const known =
      this.#namespaces.get(name) ?? this.read({ apiVersion: 'v1', kind: 'Namespace', name }).then(Boolean);
    this.#namespaces.set(name, known);
    return known;
  }

  /** Reads the objects that `manifests.deliver` has sent to this border. */
  async bundle(
    { bundle, deployments, mapRegistry }: ReleaseRequest,
    purpose: 'plan' | 'release' = 'release',
  ): Promise<BundledObject[]> {
    if (bundle === undefined) return [];
    const delivered = await this.access.readDelivered?.(
      bundlesDeliveryId(deliveryName(this.application, purpose)),
    );
    const text = (JSON.parse(delivered ?? '[]') as string[]).find((one) => hash('sha256', one) === bundle);
    if (text === undefined)
      throw new ZonewrightError(
        'GateFailed',
        `Cannot read the manifests of "${this.application}": the border has not received bundle ${bundle}, or another plan has replaced it; try again`,
      );
    const { packed } = JSON.parse(text) as Partial<PackedBundle>;
    const objects =
      packed === undefined
        ? objectsOfUnpackedBundle(text, deployments[0]?.namespace ?? '')
        : (parseExactJson(gunzipSync(Buffer.from(packed, 'base64')).toString()) as BundledObject[]);
    return objects.map((one) => ({ ...one, content: mapImagesOfObject(one.content, mapRegistry) }));
  }

  get #recordRef(): ListedRef {
    const name = `zonewright-application-${this.application}`;
    return { apiVersion: 'v1', kind: 'ConfigMap', name, namespace: RECORDS_NAMESPACE };
  }

  async record(): Promise<ApplicationRecord> {
    return recordIn(await this.read(this.#recordRef));
  }

  /** An empty record is deleted. */
  async writeRecord(record: ApplicationRecord): Promise<void> {
    const { apiVersion, kind, name, namespace } = this.#recordRef;
    const metadata = { name, labels: { [APPLICATION_LABEL]: this.application } };
    if (
      (record.bundle ?? record.undone) === undefined &&
      record.objects.length + record.operations.length === 0
    )
      await this.api.remove(this.#recordRef);
    else
      await this.api.apply(
        { apiVersion, kind, metadata, data: { record: JSON.stringify(record) } },
        namespace,
      );
  }

  async notesOfUndo(operation: string): Promise<readonly string[]> {
    const { undone } = await this.record();
    return undone?.operation === operation ? undone.notes : [];
  }

  async addNotesOfUndo(operation: string, added: readonly string[]): Promise<void> {
    if (added.length === 0) return;
    const notes = [...new Set([...(await this.notesOfUndo(operation)), ...added])].slice(0, MAX_UNDO_NOTES);
    await this.writeRecord({ ...(await this.record()), undone: { operation, notes } });
  }

  async objectsOfOtherApplications(): Promise<(ListedObject & { readonly application: string })[]> {
    const selector = `${APPLICATION_LABEL},${APPLICATION_LABEL}!=${this.application}`;
    return (await this.list(this.#recordRef, selector)).flatMap((map) =>
      recordIn(map).objects.map((one) => ({
        ...one,
        application: map.metadata.labels?.[APPLICATION_LABEL] ?? '',
      })),
    );
  }
}
