/** Machines of 0.1.0 and 0.2.0, which do not report their release. */
import type { PlanOf } from '../resources/index.ts';
import type { ManifestEntry, ZoneManifest } from '../zone/state/zone-manifest.ts';

/**
 * Infers a machine's release from its manifest entry. Used if the machine has neither image tags nor a report, which
 * means that it predates 0.3.0. Only 0.1.0 recorded inline user data without a version or a root volume, and later
 * releases cannot boot an image of 0.1.0.
 */
export function inferVersionFromManifestEntry({ owner, plan }: ManifestEntry): string {
  const { root, userData } = (plan ?? {}) as Partial<PlanOf<'instance'>>;
  const isFirstRelease = owner.version === undefined && root === undefined && typeof userData === 'string';
  return isFirstRelease ? '0.1.0' : '0.2.0';
}

/**
 * Whether the zone lacks cluster DNS and the RBAC roles for users, which directors of release 0.1.0 did not install.
 */
export const lacksBootstrap = ({ made, bootstrapped }: ZoneManifest): boolean =>
  bootstrapped === undefined &&
  made.some(
    (entry) =>
      entry.kind === 'instance' &&
      entry.owner.role === 'director' &&
      inferVersionFromManifestEntry(entry) === '0.1.0',
  );
