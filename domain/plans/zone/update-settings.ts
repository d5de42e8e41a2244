/**
 * Plans what a change of `monitoring`, `alerts`, `https`, `signIn`, `resources` or the zone proxy needs besides new
 * machines: IAM policies, DNS records, tags, objects in the cluster and files in the zone store.
 *
 * The manifest has `settingsUpdate` from the first change until the last. While it does, every update compares those
 * resources with its spec, so that it finishes or reverts an interrupted one.
 */
import { InvalidInput } from '../../errors.ts';
import { isEqualJson } from '../../hash.ts';
import type { PlannedStep } from '../../plan.ts';
import { resourceSecretsFolder } from '../../zone/kubernetes/resource-secrets.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { formerSettingsOfRole, withSettings } from '../../zone/layout/former-settings.ts';
import { initialZoneLayout } from '../../zone/layout/layout.ts';
import { httpsCertificatesFolder } from '../../zone/spec/https.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { withManifestEntry, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { iamSteps } from '../../zone/steps/access-steps.ts';
import { wildcardRecordUpdates } from '../../zone/steps/border-steps.ts';
import { securityGroupSteps } from '../../zone/steps/security-groups.ts';
import { hasControllerRoles } from '../../zone/steps/tagged-steps.ts';
import { planResourceUpdates, type ResourceUpdate } from '../../zone/state/amend.ts';
import type { SettingsRequest } from '../../zone/spec/settings-request.ts';
import type { PlannedMachineChange } from './update-core.ts';

type Request = SettingsRequest & Pick<ZoneManifest, 'spec' | 'imageId'>;

/** What the manifest records when the settings begin to change. */
export interface SettingsRecord
  extends Pick<ZoneFacts, 'temporal' | 'resources'>, Pick<ZoneManifest, 'keptImages'> {
  readonly settingsUpdate: NonNullable<ZoneManifest['settingsUpdate']>;
}

export interface SettingsPlan {
  readonly record: SettingsRecord;
  /** Changes to IAM policies and DNS records, made before any machine is replaced. */
  readonly first: readonly ResourceUpdate[];
  /** Changes that revoke what only the old borders or the update itself needed. */
  readonly last: readonly ResourceUpdate[];
  /** The folders of the zone store that are emptied at the end. */
  readonly purge: readonly string[];
}

/** The keys of the zone file that this module plans for. */
export const SETTING_KEYS = [
  'monitoring',
  'alerts',
  'https',
  'ingress',
  'signIn',
  'resources',
  'awsRoles',
] as const;

export const changedSettingKeys = (before: ZoneSpec, after: ZoneSpec) =>
  SETTING_KEYS.filter((key) => !isEqualJson(settingOf(before, key), settingOf(after, key)));

/** A setting's value, or null if it is off, however the zone file says so. */
function settingOf(spec: ZoneSpec, key: (typeof SETTING_KEYS)[number]): unknown {
  const value = spec[key];
  return !value || (Array.isArray(value) && value.length === 0) ? null : value;
}

export function withSettingsRecord(manifest: ZoneManifest, record: SettingsRecord): ZoneManifest {
  const { temporal, resources, keptImages, settingsUpdate } = record;
  const { facts, ...rest } = withSettings(manifest, { temporal });
  return { ...rest, facts: facts && { ...facts, resources }, keptImages, settingsUpdate };
}

export const withSettingsFinished = (manifest: ZoneManifest): ZoneManifest => ({
  ...withSettings(manifest, {}),
  settingsUpdate: undefined,
});

function recordOf(manifest: ZoneManifest, facts: ZoneFacts, request: Request): SettingsRecord {
  const { spec, imageId, temporal = facts.temporal } = request;
  const { keptImages = imageId === manifest.imageId ? manifest.keptImages : undefined } = request;
  const { rendered = facts.resources, ...pending } = request.resources ?? {};
  const changesTags =
    manifest.settingsUpdate?.controllerTags ?? hasControllerRoles(spec) !== hasControllerRoles(manifest.spec);
  return {
    temporal,
    resources: rendered?.length ? rendered : undefined,
    keptImages: keptImages?.length ? keptImages : undefined,
    settingsUpdate: {
      resources: 'apply' in pending ? pending : undefined,
      controllerTags: changesTags || undefined,
    },
  };
}

/** The manifest with the requested spec, image and settings, against which the machines are planned. */
export function manifestWithRequest(manifest: ZoneManifest, request: Request): ZoneManifest {
  const { facts } = manifest;
  const recorded = facts ? withSettingsRecord(manifest, recordOf(manifest, facts, request)) : manifest;
  return { ...withSettings(recorded, { spec: request.spec }), imageId: request.imageId };
}

const ofKind = (kind: PlannedStep['kind'], steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.filter((step) => step.kind === kind);

/** The security groups of a zone during an update. Borders keep their egress ports until they have been replaced. */
export function securityGroupStepsDuringUpdate(next: ZoneManifest): PlannedStep[] {
  const { spec, facts } = next;
  return facts
    ? securityGroupSteps(initialZoneLayout(spec, facts), formerSettingsOfRole(next, 'border'))
    : [];
}

/**
 * Returns `undefined` if no setting changes and no earlier update is unfinished.
 *
 * @param rules the changes to security groups that the update makes before it replaces machines
 * @throws {InvalidInput} if `resources` changes and the request does not have the rendered objects
 */
export function planSettingsUpdate(
  manifest: ZoneManifest,
  request: Request,
  rules: readonly ResourceUpdate[],
): SettingsPlan | undefined {
  const { zone, facts: before, settingsUpdate } = manifest;
  assertSettingsCanChange(manifest, request);
  if (before === undefined) return undefined;
  const { spec } = request;
  const record = recordOf(manifest, before, request);
  if (!changesSettings(manifest, before, spec, record)) return undefined;
  const facts = { ...before, temporal: record.temporal, resources: record.resources };
  const layout = initialZoneLayout(spec, facts);
  const pending = record.settingsUpdate.resources;
  // An IAM policy has no room for the documents of the update beside those of the zone.
  const during = pending?.apply.length
    ? { ...layout, facts: { ...facts, resources: pending.apply } }
    : layout;
  const first = [
    ...planResourceUpdates(manifest.made, ofKind('role', iamSteps(during))),
    ...wildcardRecordUpdates(manifest.made, layout),
  ];
  const { made } = [...first, ...rules].reduce(
    (all, update) => withManifestEntry(all, { ...update, former: [] }, all.updatedAt),
    manifest,
  );
  const last = planResourceUpdates(made, [
    ...ofKind('role', iamSteps(layout)),
    ...ofKind('security-group-rules', securityGroupSteps(layout)),
  ]);
  const dropsCertificates = spec.https === undefined && (manifest.spec.https ?? settingsUpdate) !== undefined;
  const purge = [
    ...(dropsCertificates ? [httpsCertificatesFolder(zone)] : []),
    ...(pending ? [resourceSecretsFolder(zone)] : []),
  ];
  return { record, first, last, purge };
}

function changesSettings(
  manifest: ZoneManifest,
  facts: ZoneFacts,
  spec: ZoneSpec,
  record: SettingsRecord,
): boolean {
  const roles = ofKind('role', iamSteps(initialZoneLayout(spec, facts)));
  return (
    (manifest.settingsUpdate ?? record.settingsUpdate.resources) !== undefined ||
    changedSettingKeys(manifest.spec, spec).length > 0 ||
    !isEqualJson([facts.temporal, manifest.keptImages ?? []], [record.temporal, record.keptImages ?? []]) ||
    planResourceUpdates(manifest.made, roles).length > 0
  );
}

function assertSettingsCanChange(
  { zone, spec, facts, settingsUpdate }: ZoneManifest,
  request: Request,
): void {
  const changed = changedSettingKeys(spec, request.spec);
  const refuse = (path: string, expected: string) =>
    new InvalidInput(`the zone file of zone "${zone}"`, [{ path, value: '…', expected }]);
  if (facts === undefined && changed.length > 0)
    throw refuse(
      changed.join(', '),
      'no change: the manifest has no "facts", because an early version of zonewright created it; use "zonewright zone upgrade"',
    );
  if (request.resources === undefined && (changed.includes('resources') || settingsUpdate?.resources))
    throw refuse(
      'resources',
      'the rendered manifests and charts, which "zonewright zone update FILE" uploads',
    );
}

/**
 * Refuses work that the old borders would have to do while they still connect to the former zone proxy, which may be
 * gone. Replacing a border needs no other border.
 *
 * @param hasEarlierWork true if the update needs the zone's Temporal worker before it changes any machine
 */
export function assertBordersReconnectFirst(
  next: ZoneManifest,
  moves: readonly PlannedMachineChange[],
  hasEarlierWork: boolean,
): void {
  const temporal = next.facts?.temporal ?? null;
  if (formerSettingsOfRole(next, 'border').every((former) => isEqualJson(former.temporal, temporal))) return;
  const needsBorder = ({ join, remove, inSlot }: PlannedMachineChange) =>
    (join?.machine.role ?? remove?.role) === 'director' || (join?.machine.role === 'border' && !inSlot);
  if (!hasEarlierWork && !moves.some(needsBorder)) return;
  const expected =
    'an update that neither replaces directors, adds borders nor changes labels: those steps need a connected border, so change the zone proxy first, with the zone file as it was';
  throw new InvalidInput(`zone "${next.zone}"`, [{ path: 'zoneProxy', value: temporal?.address, expected }]);
}
