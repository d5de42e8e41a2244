/** Plans the adoption of a zone after Temporal has lost its data, from what the zone store and AWS still have. */
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { isExternalHostId } from '../../hosts.ts';
import type { LockHolder, LockState } from '../../lock/leases.ts';
import { kinds, resources, type Kind } from '../../resources/index.ts';
import { pickCadence, type Cadence, type StoredSchedule } from '../../schedules.ts';
import { instanceStep } from '../../zone/steps/machine-steps.ts';
import {
  machineNames,
  resourceRefsByStep,
  type ZoneManifest,
  type ZoneState,
} from '../../zone/state/zone-manifest.ts';
import type { StoredZoneWatchInput } from '../../zone/automation/watch.ts';

/** The resource kinds that AWS can list by tag and that have the same ids there as in the zone manifest. */
export const RESOURCE_KINDS_LISTABLE_BY_TAG: readonly Kind[] = kinds.filter(
  (kind) => resources[kind].identity !== 'name',
);

/** An AWS resource that has the zone's tags. */
export interface ListedResource {
  readonly kind: Kind;
  readonly id: string;
  readonly step?: string | undefined;
  readonly operation?: string | undefined;
}

/** A problem, and the command that fixes it. */
export interface AdoptionProblem {
  readonly what: string;
  readonly remedy: string;
}

export interface AdoptionPlan {
  readonly zone: string;
  readonly state: ZoneState;
  /** Number of created resources in the manifest. */
  readonly parts: number;
  /** Operations that were running when Temporal was lost. They make no further changes. */
  readonly lost: readonly AdoptionProblem[];
  /** Machines and resources whose creation started but did not finish. */
  readonly halfMade: readonly AdoptionProblem[];
  /** Machines that are in the manifest but no longer exist. */
  readonly missing: readonly AdoptionProblem[];
  /** Resources that have the zone's tags but are not in the manifest. */
  readonly strays: readonly ListedResource[];
  /** True if the adoption will delete the tagged resources that are not in the manifest. */
  readonly removes: boolean;
  /** The stored settings of the ZoneWatch workflow to restart, or null if there is none. */
  readonly watch: StoredZoneWatchInput | null;
  readonly schedules: readonly (Pick<StoredSchedule, 'id' | 'type' | 'paused'> & Cadence)[];
  /** One error message for each stored schedule that is unreadable and therefore will not be recreated. */
  readonly unreadable?: readonly string[];
  readonly hash: string;
}

export interface AdoptionInput {
  readonly manifest: ZoneManifest;
  readonly holding: Pick<LockState, 'holders'>;
  readonly listed: readonly ListedResource[];
  readonly watch: StoredZoneWatchInput | undefined;
  readonly schedules: readonly StoredSchedule[];
  readonly unreadable?: readonly string[];
}

/** Maximum length of each list in the adoption plan, so that the plan fits into a workflow history. */
const SHOWN = 50;
/** Maximum number of error messages in the adoption plan. It is low because each can have 2,000 characters. */
const SHOWN_ERRORS = 5;

export function planAdoption(
  { manifest, holding, listed, watch, schedules, unreadable = [] }: AdoptionInput,
  removes: boolean,
): AdoptionPlan {
  const { zone, state, createdAt } = manifest;
  const known = new Set([...resourceRefsByStep(manifest.made).values()].map(({ id }) => id));
  // Do not report half-created resources as untracked: removing their machine or the zone finds and deletes them.
  const begun = new Set(manifest.made.filter(({ ref }) => !ref).map(({ owner }) => keyOf(owner)));
  const strays = listed.filter((one) => !known.has(one.id) && !begun.has(keyOf(one))).slice(0, SHOWN);
  // Ignore ZoneWatch settings that belong to an earlier zone with the same name.
  const watched = watch?.createdAt === createdAt && state === 'active' ? watch : null;
  const again = schedules.map(({ id, type, paused, ...cadence }) => ({
    id,
    type,
    ...pickCadence(cadence),
    paused,
  }));
  const removed = removes ? strays.map(({ id }) => id) : [];
  return {
    zone,
    state,
    parts: known.size,
    lost: holding.holders.slice(0, SHOWN).map((holder) => lostOf(holder, manifest)),
    halfMade: unfinishedOf(manifest).slice(0, SHOWN),
    missing: missingOf(manifest, listed).slice(0, SHOWN),
    strays,
    removes,
    watch: watched,
    schedules: again,
    ...(unreadable.length === 0 ? {} : { unreadable: unreadable.toSorted().slice(0, SHOWN_ERRORS) }),
    hash: sha256Hex(canonicalJson({ adopt: zone, createdAt, removed, watched, again })),
  };
}

const keyOf = ({ operation, step }: Pick<ListedResource, 'operation' | 'step'>): string =>
  `${operation} ${step}`;

const SERVICE_OPERATIONS: readonly string[] = ['ApplyServices', 'RollingServiceUpdate'];

function lostOf(holder: LockHolder, { zone, state }: ZoneManifest): AdoptionProblem {
  const { workflowId, type, services = [] } = holder;
  const what = `${type} "${workflowId}"`;
  if (state !== 'active') return { what, remedy: `zonewright zone destroy ${zone}` };
  if (!SERVICE_OPERATIONS.includes(type))
    return { what, remedy: 'its unfinished resources are listed below' };
  const [service = '<service>'] = services;
  return {
    what,
    remedy: `the next roll continues from the current state: zonewright service show ${zone} ${service}`,
  };
}

/** Lists unfinished machines by name, and other unfinished resources by step id. */
function unfinishedOf(manifest: ZoneManifest): AdoptionProblem[] {
  const { zone, state, made } = manifest;
  const destroy = `zonewright zone destroy ${zone}`;
  const open = made.filter(({ ref }) => ref === undefined).map(({ step }) => step);
  const machines = machineNames(manifest).filter((name) =>
    open.some((step) => step.startsWith(`machines/${name}/`)),
  );
  const others = open.filter((step) => !step.startsWith('machines/'));
  return [
    ...machines.map((name) => ({
      what: name,
      remedy: state === 'active' ? `zonewright node remove ${zone} ${name}` : destroy,
    })),
    ...others.map((step) => ({ what: step, remedy: destroy })),
  ];
}

function missingOf(manifest: ZoneManifest, listed: readonly ListedResource[]): AdoptionProblem[] {
  const { zone } = manifest;
  const refs = resourceRefsByStep(manifest.made);
  const existing = new Set(listed.map(({ id }) => id));
  return machineNames(manifest).flatMap((name) => {
    const id = refs.get(instanceStep(name))?.id;
    // Skip worker nodes outside EC2, which never appear in the EC2 listing.
    if (id === undefined || isExternalHostId(id) || existing.has(id)) return [];
    return [{ what: `${name} (${id})`, remedy: `zonewright node replace ${zone} ${name}` }];
  });
}
