/** Plans the migration of a zone that an earlier release created. Directors and worker nodes are not replaced. */
import { ZonewrightError } from '../../errors.ts';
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
  type ManifestEntry,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { lacksBootstrap } from '../../compat/untagged-machines.ts';
import { securityGroupSteps } from '../../zone/steps/security-groups.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';
import { borderReplacements, type SameAddressReplacement } from './update-core.ts';
import { withRulesKnownTo, type ClientRelease } from '../../compat/older-clients.ts';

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
  /** Set if the migration must still install cluster DNS and the RBAC roles for users. */
  readonly bootstrap?: { readonly dnsIp: string } | undefined;
  readonly hash: string;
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
  client?: ClientRelease,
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
    withRulesKnownTo(client, securityGroupSteps(layout)).filter(
      ({ kind }) => kind === 'security-group-rules',
    ),
  );
  const planned = authorities.map((step) => placeholderEntry(manifest, step));
  const borders = borderReplacements(
    { ...withSettings(manifest, { temporal }), imageId, made: [...made, ...planned] },
    userDataOf,
    client,
  );
  const replaced = borders.flatMap(({ remove }) => remove.parts.map(({ step }) => step));
  const register = directorsDown
    ? []
    : made.filter((entry) => awaitsRegistration(entry) && !replaced.includes(entry.step));
  const bootstrap =
    !directorsDown && lacksBootstrap(manifest) ? { dnsIp: layout.addresses.dnsServiceIp } : undefined;
  const moves = borders.map(({ join, remove }) => [join.hash, remove.hash]);
  const migrate = {
    authorities,
    rules,
    moves,
    register,
    bootstrap,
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
    bootstrap,
    hash: hashPlan({ migrate }, client),
  };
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
