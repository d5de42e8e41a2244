/** Plans the migration of a zone to this release. Directors and worker nodes are not replaced. */
import { ZonewrightError } from '../../errors.ts';
import { isEqualJson } from '../../hash.ts';
import { securityGroupRulesStep } from '../../zone/steps/rules.ts';
import { planLaunchInSlot, planProvenRelaunch, replacesOnlyBorder, type Relaunch } from '../node/fallback.ts';
import { hashPlan } from '../hash.ts';
import type { PlannedStep } from '../../plan.ts';
import { certificateAuthoritySteps } from '../../zone/steps/access-steps.ts';
import { planResourceUpdates, type ResourceUpdate } from '../../zone/state/amend.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { withSettings } from '../../zone/layout/former-settings.ts';
import { initialZoneLayout } from '../../zone/layout/layout.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import {
  assertZoneActive,
  resourceRefsByStep,
  withManifestEntry,
  type ManifestEntry,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { securityGroupSteps } from '../../zone/steps/security-groups.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';
import { borderReplacements, type SameAddressReplacement } from './update-core.ts';

export interface MigrateRequest {
  /** The image of the borders, and of every machine that joins later. */
  readonly imageId: string;
  /** How new borders reach Temporal. */
  readonly temporal: ZoneFacts['temporal'];
  /** Ids of the schedules to rewrite. */
  readonly schedules: readonly string[];
  /** True if the directors are down. They run service discovery, so new borders are then not registered in it. */
  readonly directorsDown: boolean;
}

/** The changes that bring a zone of an earlier release up to date. Plain JSON. */
export interface MigratePlan {
  readonly zone: string;
  readonly domain: string;
  /** Certificate authorities that the zone lacks. */
  readonly authorities: readonly PlannedStep[];
  /** Security groups whose rules differ from those of this release. */
  readonly rules: readonly ResourceUpdate[];
  readonly borders: readonly SameAddressReplacement[];
  /** Borders that were replaced while the directors were down, and must still be registered in discovery. */
  readonly register: readonly ManifestEntry[];
  /** Set if the zone's only border is replaced, and a border has worked with other settings. The hash does not cover it. */
  readonly fallback?: readonly MigrationRelaunch[] | undefined;
  readonly hash: string;
}

export interface MigrationRelaunch extends Relaunch {
  /** What the zone manifest goes back to. */
  readonly recorded: Pick<MigrateRequest, 'imageId' | 'temporal'>;
  /** Opens the port of the previous zone proxy again. */
  readonly rules: readonly ResourceUpdate[];
}

/**
 * Plans a zone's migration from the current state in its manifest, so that a rerun finishes an interrupted migration.
 *
 * @throws {ZonewrightError} `Conflict` if the zone is not active
 */
export function planMigration(
  manifest: ZoneManifest,
  { imageId, temporal, schedules, directorsDown }: MigrateRequest,
  userDataOf: RenderUserData,
): MigratePlan {
  assertZoneActive(manifest);
  const { zone, domain, spec, made } = manifest;
  if (manifest.facts === undefined)
    throw new ZonewrightError(
      'Conflict',
      `Cannot migrate zone "${zone}": its zone manifest does not record the AMI and the S3 bucket of the zone (no "facts" field)`,
    );
  const facts = { ...manifest.facts, temporal };
  const layout = initialZoneLayout(spec, facts);
  const existing = resourceRefsByStep(made);
  const authorities = withZoneTags(layout, certificateAuthoritySteps(layout)).filter(
    ({ step }) => !existing.has(step),
  );
  const rules = planResourceUpdates(
    made,
    securityGroupSteps(layout).filter(({ kind }) => kind === 'security-group-rules'),
  );
  const planned = authorities.map((step) => placeholderEntry(manifest, step));
  const next = { ...withSettings(manifest, { temporal }), imageId, made: [...made, ...planned] };
  const borders = borderReplacements(next, userDataOf);
  const only = borders.find(replacesOnlyBorder)?.remove.machine;
  const replaced = borders.flatMap(({ remove }) => remove.parts.map(({ step }) => step));
  const register = directorsDown
    ? []
    : made.filter((entry) => awaitsRegistration(entry) && !replaced.includes(entry.step));
  const moves = borders.map(({ join, remove }) => [join.hash, remove.hash]);
  const migrate = {
    authorities,
    rules,
    moves,
    register,
    imageId,
    temporal,
    schedules,
    directorsDown,
  };
  return {
    zone,
    domain,
    authorities,
    rules,
    borders,
    register,
    fallback: only === undefined ? undefined : planRelaunches(manifest, next, rules, only, userDataOf),
    hash: hashPlan({ migrate }),
  };
}

/** The previous zone proxy may be gone, so the previous image is also tried with the new one. */
function planRelaunches(
  before: ZoneManifest,
  next: ZoneManifest,
  rules: readonly ResourceUpdate[],
  machine: string,
  userDataOf: RenderUserData,
): MigrationRelaunch[] | undefined {
  const previous = planProvenRelaunch(next, machine, userDataOf);
  if (previous === undefined) return undefined;
  const { spec, imageId } = before;
  const was = before.facts!.temporal;
  const facts = next.facts!;
  const { made } = rules.reduce(
    (all, update) => withManifestEntry(all, { ...update, former: [] }, all.updatedAt),
    before,
  );
  const groups = securityGroupSteps(initialZoneLayout(spec, facts), [{ spec, temporal: was }]);
  const reopened = planResourceUpdates(
    made,
    groups.filter(({ step }) => step === securityGroupRulesStep('border')),
  );
  const first = { ...previous, recorded: { imageId, temporal: was }, rules: reopened };
  const oldImage = previous.join.imageId;
  if (isEqualJson(was, facts.temporal) || oldImage === next.imageId) return [first];
  const second = {
    join: planLaunchInSlot({ ...next, imageId: oldImage }, machine, userDataOf),
    what: `its previous image (${oldImage}), connected to ${facts.temporal.address},`,
    recorded: { imageId, temporal: facts.temporal },
    rules: [],
  };
  return [first, second];
}

/** Whether the entry is for a replaced machine whose successor is not yet registered in service discovery. */
const awaitsRegistration = ({ kind, former }: ManifestEntry): boolean =>
  kind === 'discovery-member' && former !== undefined;

/** Builds a dummy manifest entry for a CA that is not created yet. Planning a join only needs the entry to exist. */
export const placeholderEntry = (
  { environment }: ZoneManifest,
  { step, kind, name }: PlannedStep,
): ManifestEntry => ({
  step,
  kind,
  owner: { environment, operation: '', step, incarnation: 1, name },
  plan: {},
  ref: { id: 'to come' },
});
