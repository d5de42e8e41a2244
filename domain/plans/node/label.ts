import { ZonewrightError } from '../../errors.ts';
import { hashPlan } from '../hash.ts';
import type { PlannedStep } from '../../plan.ts';
import type { PlanOf } from '../../resources/index.ts';
import type { Placement } from '../../resources/service-placement.ts';
import { nodeAdmissionStepId } from '../../zone/steps/machine-steps.ts';
import { assertZoneActive, type ManifestEntry, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { schedulingGroupsInLabels } from '../../zone/spec/node-labels.ts';
import { ownProperty } from '../../input/parse.ts';
import { settableLabelKey, type WantedLabels } from '../../zone/spec/label-changes.ts';

/** The placement of each service, by service name. */
type Placements = Readonly<Record<string, { readonly placement?: Placement | undefined }>>;

export interface LabelRequest {
  /** The machine's name, e.g. `worker-2`. */
  readonly machine: string;
  readonly labels: WantedLabels;
}

/** The labels to set or remove on one node. Plain JSON. */
export interface LabelPlan {
  readonly zone: string;
  readonly environment: string;
  readonly domain: string;
  readonly machine: string;
  /** Name of the machine's Kubernetes Node. */
  readonly node: string;
  readonly instanceId: string;
  readonly labels: WantedLabels;
  /** The current values, according to the manifest, of the labels that will change. */
  readonly before: WantedLabels;
  /** How the change of scheduling groups affects each service, keyed by service name. */
  readonly services: Readonly<Record<string, string>>;
  /** The manifest entry that holds the node's labels, with the change applied. */
  readonly admission: ManifestEntry & { readonly ref: NonNullable<ManifestEntry['ref']> };
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/**
 * Plans setting or removing labels on one worker node.
 *
 * @throws {ZonewrightError} `Conflict` if the zone is not active, or the machine is not a fully joined worker node
 */
export function planLabels(
  manifest: ZoneManifest,
  { recorded }: { readonly recorded: Placements },
  { machine, labels }: LabelRequest,
): LabelPlan {
  assertZoneActive(manifest);
  const { zone, environment, domain } = manifest;
  const found = manifest.made.find(({ step }) => step === nodeAdmissionStepId(machine));
  if (found?.ref === undefined) {
    const why = 'it is not a worker node that has finished joining';
    throw new ZonewrightError('Conflict', `Cannot label ${machine} of zone "${zone}": ${why}`);
  }
  const { node, instanceId, labels: all } = found.plan as PlanOf<'node-admission'>;
  const before = Object.fromEntries(Object.keys(labels).map((key) => [key, ownProperty(all, key) ?? null]));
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
    services: affectedServices(
      recorded,
      machine,
      schedulingGroupsInLabels(all),
      schedulingGroupsInLabels(next),
    ),
    admission: { ...found, ref: found.ref, plan: { node, instanceId, labels: next } },
  };
  return { ...plan, hash: hashPlan({ label: plan }) };
}

/** Describes how a change of a node's scheduling groups affects each service. No service moves before its next rollout. */
function affectedServices(
  recorded: Placements,
  machine: string,
  before: readonly string[],
  after: readonly string[],
): Record<string, string> {
  const effects = Object.entries(recorded).flatMap(([service, { placement }]) => {
    if (placement === undefined) return [];
    const { group, nodes } = placement;
    const was = before.includes(group);
    const is = after.includes(group);
    if (was === is) return [];
    if (placement.anyNode) return [[service, `${is ? 'may start' : 'starts no more'} instances here`]];
    if (is)
      return [
        [service, `can be placed on this node at its next roll, because the node joins group "${group}"`],
      ];
    return machine in nodes
      ? [
          [
            service,
            `stays on this node until its next roll, which moves it to another node of group "${group}"`,
          ],
        ]
      : [];
  });
  return Object.fromEntries(effects) as Record<string, string>;
}

/** Builds the step that changes a node's labels. `before` has their current values, which a rollback restores. */
export const nodeLabelChangeStep = (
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

/** Labels for a replacement node: the user-settable labels of the old node, plus its own reserved labels. */
export const inheritLabels = (
  old: Readonly<Record<string, string>>,
  own: Readonly<Record<string, string>> = {},
): Record<string, string> => {
  const isWanted = ([key]: readonly [string, string]) => settableLabelKey.safeParse(key).success;
  const kept = Object.entries(own).filter((label) => !isWanted(label));
  return Object.fromEntries([...kept, ...Object.entries(old).filter(isWanted)]);
};

/** Formats labels as in `kubectl label`: `example.com/team=a example.com/old-`. */
export const labelsText = (labels: WantedLabels): string =>
  Object.entries(labels)
    .map(([key, value]) => (value === null ? `${key}-` : `${key}=${value}`))
    .join(' ');
