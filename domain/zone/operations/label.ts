import { z } from 'zod';
import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { PlannedStep } from '../../plan.ts';
import type { PlanOf } from '../../resources/index.ts';
import type { Placement } from '../../resources/service-placement.ts';
import { labelKey, labelValue } from '../spec/fields.ts';
import { admissionStep } from '../steps/machine-steps.ts';
import { mustBeActive, type ManifestEntry, type ZoneManifest } from '../state/manifest.ts';
import { GROUP, groupsIn } from '../spec/node-labels.ts';
import { ownValue } from '../../own-value.ts';

/** Labels as a person wants them; `null` takes one away. Of those that zonewright sets, groups alone may be changed. */
const wantedKey = labelKey((key) => key.startsWith(GROUP), `, but for groups: "${GROUP}<group>"`);
export const wantedLabels = z
  .record(wantedKey, labelValue.nullable())
  .refine((labels) => Object.keys(labels).length > 0, { error: 'at least one label' });
type WantedLabels = z.output<typeof wantedLabels>;

/** Where services of the zone are placed, by name. */
type Placed = Readonly<Record<string, { readonly placement?: Placement | undefined }>>;

export interface LabelRequest {
  /** `worker-2` */
  readonly machine: string;
  readonly labels: WantedLabels;
}

/** Labels that one node gets or loses. Plain JSON. */
export interface LabelPlan {
  readonly zone: string;
  readonly environment: string;
  readonly domain: string;
  readonly machine: string;
  /** Name of its Node object. */
  readonly node: string;
  readonly instanceId: string;
  readonly labels: WantedLabels;
  /** What the zone's manifest says of them now. */
  readonly before: WantedLabels;
  /** Services that a group of these is about: what becomes of them, by name. */
  readonly services: Readonly<Record<string, string>>;
  /** Part of the manifest that has the node's labels, as it will be. */
  readonly admission: ManifestEntry & { readonly ref: NonNullable<ManifestEntry['ref']> };
  /** What an approval is given for. */
  readonly hash: string;
}

/** @throws {ZonewrightError} `Conflict` when the zone is not active, or the machine is no node that takes work */
export function planLabels(
  manifest: ZoneManifest,
  { recorded }: { readonly recorded: Placed },
  { machine, labels }: LabelRequest,
): LabelPlan {
  mustBeActive(manifest);
  const { zone, environment, domain } = manifest;
  const found = manifest.made.find(({ step }) => step === admissionStep(machine));
  if (found?.ref === undefined) {
    const why = 'it is no node that takes work, as workers are';
    throw new ZonewrightError('Conflict', `Cannot label ${machine} of zone "${zone}": ${why}`);
  }
  const { node, instanceId, labels: all } = found.plan as PlanOf<'node-admission'>;
  const before = Object.fromEntries(Object.keys(labels).map((key) => [key, ownValue(all, key) ?? null]));
  const next = Object.fromEntries(
    Object.entries({ ...all, ...labels }).filter((label): label is [string, string] => label[1] !== null),
  );
  const plan = {
    zone,
    environment,
    domain,
    machine,
    node,
    instanceId,
    labels,
    before,
    services: concerned(recorded, machine, groupsIn(all), groupsIn(next)),
    admission: { ...found, ref: found.ref, plan: { node, instanceId, labels: next } },
  };
  return { ...plan, hash: sha256Hex(canonicalJson({ label: plan })) };
}

/** Nothing moves at once: a service is placed anew when it is changed next. */
function concerned(
  recorded: Placed,
  machine: string,
  before: readonly string[],
  after: readonly string[],
): Record<string, string> {
  const said = Object.entries(recorded).flatMap(([service, { placement }]) => {
    if (placement === undefined) return [];
    const { group, nodes } = placement;
    const [was, is] = [before.includes(group), after.includes(group)];
    if (was === is) return [];
    if (is) return [[service, `may run here from its next change on, as group "${group}" does`]];
    return machine in nodes
      ? [[service, `runs here until its next change, which moves it within "${group}"`]]
      : [];
  });
  return Object.fromEntries(said) as Record<string, string>;
}

/** @param before what the node is labelled with now */
export const labelStep = (
  { domain, machine, node, instanceId, labels }: LabelPlan,
  before: WantedLabels,
): PlannedStep => ({
  step: `machines/${machine}/labels`,
  kind: 'node-labels',
  name: `${domain}-${machine}`,
  role: 'worker',
  summary: `labelling ${machine}: ${labelsText(labels)}`.slice(0, 200),
  plan: { node, instanceId, labels, before },
});

/** Labels of a node that takes the place of another: what people may set is as it was there, the rest is its own. */
export const succeedingLabels = (
  old: Readonly<Record<string, string>>,
  own: Readonly<Record<string, string>> = {},
): Record<string, string> => {
  const isWanted = ([key]: readonly [string, string]) => wantedKey.safeParse(key).success;
  const kept = Object.entries(own).filter((label) => !isWanted(label));
  return Object.fromEntries([...kept, ...Object.entries(old).filter(isWanted)]);
};

/** As a person types them: `example.com/team=a example.com/old-`. */
export const labelsText = (labels: WantedLabels): string =>
  Object.entries(labels)
    .map(([key, value]) => (value === null ? `${key}-` : `${key}=${value}`))
    .join(' ');
