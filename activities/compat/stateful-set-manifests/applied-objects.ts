/**
 * Writes the objects of a service's manifests. Services can share an object, so each object records the services that use it
 * and the step that changed it.
 */
import { NotYet } from '../../../domain/errors.ts';
import type { KubernetesObject, ObjectRef } from '../../../domain/zone/kubernetes/initial-resources.ts';
import type { KubernetesAccess } from '../../cloud/kubernetes/client.ts';
import { fromKubernetesError, undefinedIf404 } from '../../cloud/kubernetes/errors.ts';
import {
  createKubernetesObjectClient,
  UnknownKind,
  withoutContent,
  type KubernetesObjectClient,
} from '../../cloud/kubernetes/objects-api.ts';
import type { ObjectWithContent } from './bundles.ts';
import type { ListedObject } from '../../../domain/resources/service-objects.ts';
import { withFieldsTakenOver, type ManagedFields } from '../../cloud/kubernetes/field-managers.ts';
import { APPLIED_ANNOTATION } from './conversion.ts';
import { isJob, FIELD_MANAGER } from '../../../domain/applications/bundle.ts';

interface Applied {
  readonly digest?: string;
  readonly services: readonly string[];
  /** The step that gave the object this digest, and whether it also created the object. */
  readonly change?: { readonly by: string; readonly created: boolean } | undefined;
}

export interface LiveObject {
  readonly metadata: {
    readonly uid: string;
    readonly resourceVersion: string;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly managedFields?: readonly ManagedFields[];
  };
  readonly spec?: Readonly<Record<string, unknown>>;
}

export const appliedOf = (live: LiveObject | undefined): Applied =>
  JSON.parse(live?.metadata.annotations?.[APPLIED_ANNOTATION] ?? '{"services":[]}') as Applied;

export const readLiveObject = (
  api: KubernetesObjectClient,
  ref: ObjectRef,
): Promise<LiveObject | undefined> =>
  undefinedIf404(api.read(ref) as Promise<LiveObject>).catch((error: unknown) => {
    if (error instanceof UnknownKind) return undefined;
    throw error;
  });

export class AppliedObjects {
  readonly api: KubernetesObjectClient;
  readonly service: string;

  constructor(access: KubernetesAccess, signal: AbortSignal, service: string) {
    this.api = createKubernetesObjectClient(access, signal, { manager: FIELD_MANAGER });
    this.service = service;
  }

  read(ref: ObjectRef): Promise<LiveObject | undefined> {
    return readLiveObject(this.api, ref);
  }

  /** @param by the step that can undo this, if any */
  async apply(object: ObjectWithContent, by?: string): Promise<void> {
    const { kind, name, namespace, digest, content } = object;
    let live = await this.read(object);
    const before = appliedOf(live);
    if (live && isJob(object) && before.digest !== digest) {
      // The pod template of a Job cannot be changed.
      await this.api.remove(object);
      throw new NotYet(`replacing Job "${name}"`, 100);
    }
    // Taking over can remove fields. Skip unchanged objects, which the plan does not list, and `keep` objects, which may
    // hold data.
    if (live && before.digest !== digest && !object.keep) live = await this.#takeOverFields(object, live);
    const change = by === undefined ? undefined : { by, created: live === undefined };
    const applied: Applied = {
      digest,
      services: [...new Set([...before.services, this.service])],
      change: before.digest === digest ? before.change : change,
    };
    const metadata: KubernetesObject['metadata'] = {
      ...content.metadata,
      resourceVersion: live?.metadata.resourceVersion,
      annotations: {
        ...(content.metadata['annotations'] as object),
        [APPLIED_ANNOTATION]: JSON.stringify(applied),
      },
    };
    await this.api.apply({ ...content, metadata }, namespace).catch((thrown: unknown) => {
      const error = kind === 'Secret' ? withoutContent(thrown) : thrown;
      throw fromKubernetesError(`apply ${kind} "${name}"`, error) ?? error;
    });
  }

  async #takeOverFields(ref: ObjectRef, live: LiveObject): Promise<LiveObject> {
    const { resourceVersion, managedFields: entries = [] } = live.metadata;
    const managedFields = withFieldsTakenOver(entries, FIELD_MANAGER);
    if (managedFields === undefined) return live;
    return (await this.api.patch(ref, { metadata: { resourceVersion, managedFields } })) as LiveObject;
  }

  /** Ends the service's use of an object. The last service deletes it, unless `keep` is set. */
  async release(object: ObjectRef & Pick<ListedObject, 'keep'>): Promise<void> {
    const live = await this.read(object);
    const applied = appliedOf(live);
    if (!applied.services.includes(this.service)) return;
    const services = applied.services.filter((one) => one !== this.service);
    const annotations = { [APPLIED_ANNOTATION]: JSON.stringify({ ...applied, services }) };
    if (services.length === 0 && !object.keep) await this.api.remove(object);
    else
      await this.api.patch(object, {
        metadata: { resourceVersion: live?.metadata.resourceVersion, annotations },
      });
  }
}
