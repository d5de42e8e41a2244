/** What the zone store and AWS say of a zone of which Temporal knows nothing any more, and what is to be done about it. */
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { isHost } from '../../hosts.ts';
import type { Holder, Holding } from '../../lock/leases.ts';
import { kinds, resources, type Kind } from '../../resources/index.ts';
import type { KeptSchedule } from '../../schedules.ts';
import { instanceStep } from '../steps/machine-steps.ts';
import { machineNames, refsOf, type ZoneManifest, type ZoneState } from '../state/manifest.ts';
import type { KeptWatch } from './watch.ts';

/** What AWS lists by our tags alone, under the id that the manifest knows it by. */
export const LISTED_KINDS: readonly Kind[] = kinds.filter((kind) => resources[kind].identity !== 'name');

/** Something that bears the tags of a zone. */
export interface Listed {
  readonly kind: Kind;
  readonly id: string;
  readonly step?: string | undefined;
  readonly operation?: string | undefined;
}

/** Something that is not as it should be, and the command that deals with it. */
export interface Odd {
  readonly what: string;
  readonly remedy: string;
}

export interface AdoptionPlan {
  readonly zone: string;
  readonly state: ZoneState;
  /** Parts that the manifest lists as made. */
  readonly parts: number;
  /** Operations that were at work when Temporal was lost. They change nothing any more. */
  readonly lost: readonly Odd[];
  /** Machines and parts that were begun and not finished. */
  readonly halfMade: readonly Odd[];
  /** Machines that the manifest lists, and that are gone. */
  readonly missing: readonly Odd[];
  /** What bears the tags of the zone and is in no manifest. */
  readonly strays: readonly Listed[];
  /** True when the strays are removed. */
  readonly removes: boolean;
  /** What begins again. */
  readonly watch: KeptWatch | null;
  readonly schedules: readonly Pick<KeptSchedule, 'id' | 'type' | 'everyMs' | 'paused'>[];
  /** One error for each stored schedule that cannot be read, and so is not created again. */
  readonly unreadable?: readonly string[];
  readonly hash: string;
}

export interface Found {
  readonly manifest: ZoneManifest;
  readonly holding: Pick<Holding, 'holders'>;
  readonly listed: readonly Listed[];
  readonly watch: KeptWatch | undefined;
  readonly schedules: readonly KeptSchedule[];
  readonly unreadable?: readonly string[];
}

/** Of each list, as many as a history may carry. */
const SHOWN = 50;
/** An error can have 2,000 characters. */
const SHOWN_ERRORS = 5;

export function planAdoption(
  { manifest, holding, listed, watch, schedules, unreadable = [] }: Found,
  removes: boolean,
): AdoptionPlan {
  const { zone, state, createdAt } = manifest;
  const known = new Set([...refsOf(manifest.made).values()].map(({ id }) => id));
  // What was only begun is its manifest's, too: whoever removes the machine or the zone looks for it.
  const begun = new Set(manifest.made.filter(({ ref }) => !ref).map(({ owner }) => keyOf(owner)));
  const strays = listed.filter((one) => !known.has(one.id) && !begun.has(keyOf(one))).slice(0, SHOWN);
  // One of an earlier zone of this name is nobody's.
  const watched = watch?.createdAt === createdAt && state === 'active' ? watch : null;
  const again = schedules.map(({ id, type, everyMs, paused }) => ({ id, type, everyMs, paused }));
  const removed = removes ? strays.map(({ id }) => id) : [];
  return {
    zone,
    state,
    parts: known.size,
    lost: holding.holders.slice(0, SHOWN).map((holder) => lostOf(holder, manifest)),
    halfMade: halfMadeOf(manifest).slice(0, SHOWN),
    missing: missingOf(manifest, listed).slice(0, SHOWN),
    strays,
    removes,
    watch: watched,
    schedules: again,
    ...(unreadable.length === 0 ? {} : { unreadable: unreadable.toSorted().slice(0, SHOWN_ERRORS) }),
    hash: sha256Hex(canonicalJson({ adopt: zone, createdAt, removed, watched, again })),
  };
}

const keyOf = ({ operation, step }: Pick<Listed, 'operation' | 'step'>): string => `${operation} ${step}`;

const OF_SERVICES: readonly string[] = ['ApplyServices', 'RollingServiceUpdate'];

function lostOf(holder: Holder, { zone, state }: ZoneManifest): Odd {
  const { workflowId, type, services = [] } = holder;
  const what = `${type} "${workflowId}"`;
  if (state !== 'active') return { what, remedy: `zonewright zone destroy ${zone}` };
  if (!OF_SERVICES.includes(type)) return { what, remedy: 'what it left half made is named below' };
  const [service = '<service>'] = services;
  return { what, remedy: `the next roll goes on from what runs: zonewright service show ${zone} ${service}` };
}

/** Machines by their names, all else by its step. */
function halfMadeOf(manifest: ZoneManifest): Odd[] {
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

function missingOf(manifest: ZoneManifest, listed: readonly Listed[]): Odd[] {
  const { zone } = manifest;
  const refs = refsOf(manifest.made);
  const there = new Set(listed.map(({ id }) => id));
  return machineNames(manifest).flatMap((name) => {
    const id = refs.get(instanceStep(name))?.id;
    // Of a host EC2 knows nothing.
    if (id === undefined || isHost(id) || there.has(id)) return [];
    return [{ what: `${name} (${id})`, remedy: `zonewright node replace ${zone} ${name}` }];
  });
}
