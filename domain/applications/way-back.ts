/** The parts of an object that a rollback or an undo leaves as they are, because Kubernetes does not take them back. */
import { isEqualJson } from '../hash.ts';
import { printable } from '../text/printable.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { isRecord } from '../unknown-values.ts';
import { isConfiguration } from './bundle.ts';
import { referencesOf } from './references.ts';

/** The keys that lead to a field. In a list, the key is an item's `name`. */
export type FieldPath = readonly string[];

/** What a way back leaves of one object. */
export interface Stay {
  readonly label: string;
  /** Absent if the whole object stays as it is, or stays missing. */
  readonly fields?: readonly string[];
  readonly reason: string;
  /** Set if what stays decides what pods run or where requests go, so that the earlier version is not back. */
  readonly keepsVersion?: true;
}

const MAX_REASON_LENGTH = 300;

export const stayText = ({ label, fields, reason }: Stay): string =>
  `${label}${fields ? ` (${fields.map((one) => printable(one)).join(', ')})` : ''}, because ${printable(reason.slice(0, MAX_REASON_LENGTH))}`;

/** The fields of a map, or the items of a list whose names are unique. */
function partsOf(value: unknown): Map<string, unknown> | undefined {
  if (isRecord(value)) return new Map(Object.entries(value));
  if (!Array.isArray(value)) return value === undefined ? new Map() : undefined;
  const items = new Map(value.map((item: { name?: string } | null) => [item?.name ?? '', item]));
  return items.size === value.length && !items.has('') ? items : undefined;
}

export const fieldAt = (value: unknown, path: FieldPath): unknown =>
  path.reduce((inner, key) => partsOf(inner)?.get(key), value);

function withLiveField(wanted: unknown, live: unknown, [key, ...rest]: FieldPath): unknown {
  const parts = partsOf(wanted);
  if (key === undefined || parts === undefined) return live;
  const part = withLiveField(parts.get(key), partsOf(live)?.get(key), rest);
  if (part === undefined) parts.delete(key);
  else parts.set(key, part);
  return Array.isArray(wanted ?? live) ? [...parts.values()] : Object.fromEntries(parts);
}

/** `wanted`, with the live value at each of the paths. */
export const withLiveFields = <T extends KubernetesObject>(
  wanted: T,
  live: KubernetesObject | undefined,
  paths: readonly FieldPath[] = [],
): T => (live ? paths.reduce((object, path) => withLiveField(object, live, path) as T, wanted) : wanted);

const isWritable = ([first = '', second]: FieldPath): boolean =>
  first === 'metadata'
    ? second === undefined || ['labels', 'annotations', 'finalizers', 'ownerReferences'].includes(second)
    : !['apiVersion', 'kind', 'status'].includes(first);

/** The parts of the field at `path` that differ. Empty if it has no parts. */
export function differingParts(live: unknown, wanted: unknown, path: FieldPath): FieldPath[] {
  const one = partsOf(fieldAt(live, path));
  const other = partsOf(fieldAt(wanted, path));
  if (one === undefined || other === undefined) return [];
  return [...new Set([...one.keys(), ...other.keys()])]
    .filter((key) => !isEqualJson(one.get(key), other.get(key)))
    .map((key) => [...path, key])
    .filter(isWritable)
    .flatMap((part) => (part.join() === 'metadata' ? differingParts(live, wanted, part) : [part]));
}

/** A mix of two versions of these fields would be a version that has never run. */
export const goesBackAsWhole = (path: FieldPath): boolean =>
  /(^|\.)template\.spec$|^spec\.(selector|ports|rules|volumeClaimTemplates)$|^(data|binaryData)$/.test(
    path.join('.'),
  );

/** The fields that decide what pods run, or where requests go. */
function versionFieldsOf(object: KubernetesObject, workloads: readonly KubernetesObject[]): string[] {
  const { kind, metadata } = object;
  if (isConfiguration(object)) {
    const isRead = workloads.some((one) => referencesOf(one).has(`${kind} ${metadata.name}`));
    return isRead ? ['data', 'binaryData'] : [];
  }
  if (kind === 'Service') return ['spec.selector', 'spec.ports'];
  if (kind === 'Ingress') return ['spec.rules', 'spec.defaultBackend'];
  if (kind === 'CronJob') return ['spec.jobTemplate.spec.template.spec'];
  return /^(Deployment|StatefulSet|DaemonSet)$/.test(kind) ? ['spec.template.spec'] : [];
}

/** True if all that `wanted` says is in `live`, which also has the API server's defaults. */
function isContained(wanted: unknown, live: unknown): boolean {
  if (isRecord(wanted))
    return Object.entries(wanted).every(([key, value]) => isContained(value, fieldAt(live, [key])));
  if (!Array.isArray(wanted)) return (wanted ?? live) === live;
  return (
    Array.isArray(live) &&
    live.length === wanted.length &&
    wanted.every((item, at) => isContained(item, live[at]))
  );
}

/**
 * True if the earlier version is not back while these fields stay.
 *
 * @param kept default: the whole object stays
 * @param workloads those in the object's namespace
 */
export function keepsVersion(
  { live, wanted }: { readonly live: KubernetesObject | undefined; readonly wanted: KubernetesObject },
  kept: readonly FieldPath[] | undefined,
  workloads: readonly KubernetesObject[],
): boolean {
  return versionFieldsOf(wanted, workloads).some((field) => {
    const path = field.split('.');
    if (kept) return kept.some((one) => one.every((key, at) => key === path[at]));
    const now = fieldAt(live, path);
    const then = fieldAt(wanted, path);
    return isConfiguration(wanted) ? !isEqualJson(now, then) : !isContained(then, now);
  });
}

export const fieldNames = (paths: readonly FieldPath[]): string[] => paths.map((path) => path.join('.'));
