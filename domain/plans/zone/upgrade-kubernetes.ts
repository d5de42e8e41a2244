/** The part of a zone update that changes `kubernetes.version`: what is refused, its plan, and the way back. */
import { InvalidInput, type InputIssue } from '../../errors.ts';
import { isEqualJson } from '../../hash.ts';
import { ETCD_TAG, KUBERNETES_PATCH_TAG, KUBERNETES_TAG } from '../../image/tags.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import {
  isSupportedKubernetes,
  kubernetesVersionMismatch,
  minorVersionOf,
  SUPPORTED_KUBERNETES_TEXT,
} from '../../zone/spec/versions.ts';
import {
  directorOnEarlierMinor,
  machineKubernetesVersions,
  withKubernetesVersion,
} from '../../zone/state/kubernetes-versions.ts';
import type { ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { Tags } from '../../zone/state/releases.ts';
import { etcdSkewProblem, versionSkewProblem } from '../../zone/state/version-skew.ts';
import type { PlannedMachineChange } from './update-core.ts';

export interface KubernetesUpgradePlan {
  readonly from: string;
  readonly to: string;
  /**
   * The number of machine changes up to and including the join of the first new director. They precede every other
   * change, and the zone has its new version after them. Absent if an earlier update has got that far.
   */
  readonly firstMoves?: number;
  /** The backup from before the first director changed, once it has been taken. */
  readonly backup?: string | undefined;
}

/** Plans the start of an upgrade, or the rest of an unfinished one. Returns `undefined` if there is neither. */
export function planKubernetesUpgrade(
  manifest: ZoneManifest,
  { kubernetes: { version: to } }: ZoneSpec,
  moves: readonly PlannedMachineChange[],
): KubernetesUpgradePlan | undefined {
  const from = manifest.spec.kubernetes.version;
  if (from !== to)
    return { from, to, firstMoves: moves.findIndex(({ join }) => join?.machine.role === 'director') + 1 };
  const { kubernetesUpgrade: started } = manifest;
  if (started === undefined) return undefined;
  const isBehind = machineKubernetesVersions(manifest).some(
    ({ isHost, version }) => !isHost && version !== to,
  );
  return isBehind ? { from: started.from, to, backup: started.backup } : undefined;
}

/**
 * The keys that can change together with the version. The first new director joins before anything else changes, and an
 * interrupted upgrade still launches the previous image, so neither may depend on another new setting.
 */
const CHANGEABLE_WITH_VERSION: readonly string[] = [
  'image',
  'director',
  'border',
  'workers',
  'labels',
  'tags',
  'backups',
  'selfReplace',
] satisfies (keyof ZoneSpec)[];

/** Returns the reason why a zone cannot move to the Kubernetes version of `spec`, if there is one. */
export function versionChangeIssues(manifest: ZoneManifest, spec: ZoneSpec): InputIssue[] {
  const from = manifest.spec.kubernetes.version;
  const value = spec.kubernetes.version;
  if (from === value) return [];
  const expected =
    versionStepProblem(manifest, value) ?? skewProblem(manifest, value) ?? otherChangeProblem(manifest, spec);
  return expected === undefined ? [] : [{ path: 'kubernetes.version', value, expected }];
}

function versionStepProblem({ zone, spec }: ZoneManifest, to: string): string | undefined {
  const from = spec.kubernetes.version;
  const minor = minorVersionOf(from);
  const allowed = `a patch of 1.${minor} or 1.${minor + 1}, because zone "${zone}" runs ${from}`;
  if (!isSupportedKubernetes(to)) return SUPPORTED_KUBERNETES_TEXT;
  if (minorVersionOf(to) < minor)
    return `${allowed} and Kubernetes cannot be downgraded to an earlier minor version; to go back, create a new zone from a backup of that version with "zonewright zone create FILE --from-backup ${zone}/BACKUP"`;
  if (minorVersionOf(to) > minor + 1)
    return `${allowed} and API servers cannot skip a minor version; upgrade one minor version at a time`;
  return undefined;
}

/** Machines can lag behind the zone's version: after an interrupted upgrade, and hosts, which no update replaces. */
function skewProblem(manifest: ZoneManifest, to: string): string | undefined {
  const { version } = manifest.spec.kubernetes;
  const director = directorOnEarlierMinor(manifest);
  if (director !== undefined && minorVersionOf(to) > minorVersionOf(version))
    return `${version} until that upgrade is finished: ${director.machine} still runs ${director.version}, and API servers cannot skip a minor version`;
  const machines = machineKubernetesVersions(manifest);
  const host = machines.find(({ role, isHost }) => isHost && role === 'director');
  if (host !== undefined)
    return `${version} while ${host.machine} is a host outside EC2, which an update cannot replace`;
  const running = machines.map((one) => [one.machine, one.version] as const);
  return versionSkewProblem('director', to, Object.fromEntries(running));
}

function otherChangeProblem(manifest: ZoneManifest, spec: ZoneSpec): string | undefined {
  const { version } = manifest.spec.kubernetes;
  if (manifest.secretsEncryption === 'started')
    return `${version} until "zonewright zone update" has finished encrypting the zone's Secrets`;
  const before: Readonly<Record<string, unknown>> = manifest.spec;
  const after: Readonly<Record<string, unknown>> = withKubernetesVersion(spec, version);
  const others = Object.keys({ ...before, ...after }).filter(
    (key) => !CHANGEABLE_WITH_VERSION.includes(key) && !isEqualJson(before[key] ?? null, after[key] ?? null),
  );
  if (others.length === 0) return undefined;
  return `${version} while the file also has other changes under "${others.join('", "')}"; apply those in a separate update`;
}

/**
 * Checks the image of an update: its etcd can join the directors' etcd and, if the version changes, it is known to have
 * the new version.
 *
 * @param tagsOf returns an image's tags, or `undefined` if it no longer exists
 * @throws {InvalidInput}
 */
export async function assertImageFitsUpdate(
  manifest: ZoneManifest,
  { spec, imageId }: { readonly spec: ZoneSpec; readonly imageId: string },
  tagsOf: (imageId: string) => Promise<Tags | undefined>,
): Promise<void> {
  const tags = (await tagsOf(imageId)) ?? {};
  const etcdVersions: Record<string, string | undefined> = {};
  for (const { machine, role, isHost, source } of machineKubernetesVersions(manifest))
    if (role === 'director' && !isHost) etcdVersions[machine] = (await tagsOf(source))?.[ETCD_TAG];
  const { version } = spec.kubernetes;
  const expected =
    (version === manifest.spec.kubernetes.version
      ? undefined
      : imageVersionProblem(tags, version, imageId === manifest.imageId)) ??
    etcdSkewProblem(tags[ETCD_TAG], etcdVersions);
  if (expected === undefined) return;
  throw new InvalidInput(`the zone file of zone "${manifest.zone}"`, [
    { path: 'image', value: spec.image, expected },
  ]);
}

function imageVersionProblem(tags: Tags, version: string, isZonesImage: boolean): string | undefined {
  const minor = tags[KUBERNETES_TAG];
  const patch = tags[KUBERNETES_PATCH_TAG];
  const wanted = `an image with Kubernetes ${version}, to match the new "kubernetes.version"`;
  if (patch !== undefined) return patch === version ? undefined : `${wanted}: this image has ${patch}`;
  if (isZonesImage) return `${wanted}: this is the image that the zone already runs`;
  if (minor !== undefined) return kubernetesVersionMismatch(minor, version);
  return `${wanted}: the version of this image is unknown; test "kubelet --version" in its recipe, or tag a copied image with ${KUBERNETES_TAG}=1.${minorVersionOf(version)}`;
}

const backupName = ({ backup = 'BACKUP' }: KubernetesUpgradePlan): string => backup;

/** Says how to return to the previous version while the zone manifest still has it. */
export const wayBackBeforeUpgrade = (zone: string, upgrade: KubernetesUpgradePlan): string =>
  `The zone's version is still ${upgrade.from}. To continue, run "zonewright zone update" again. To stay on ${upgrade.from}, run it with the previous zone file, which replaces a missing director. If a director already runs ${upgrade.to}, "zonewright etcd restore ${zone} ${backupName(upgrade)}" brings back the previous directors' version and data.`;

/** Says how to return to the previous version once the first director has the new one. */
export function wayBackAfterUpgrade(zone: string, upgrade: KubernetesUpgradePlan): string {
  const { from, to } = upgrade;
  if (minorVersionOf(from) === minorVersionOf(to))
    return `To go back to ${from}, run "zonewright zone update" with the previous zone file.`;
  return `Kubernetes cannot be downgraded in place. To go back to ${from}, give the previous zone file a new zone number and run "zonewright zone create FILE --from-backup ${zone}/${backupName(upgrade)}"; changes made after that backup are lost.`;
}
