/** Has the workers find out what a release touches. Nothing that the client says about it is trusted. */
import type { ReleaseInput } from '../../activities/service/release-scope-queries.ts';
import type { ReleaseRequest } from '../../domain/applications/release.ts';
import { widestReach } from '../../domain/approvals/confined-release.ts';
import { comparisonRefusal } from '../../domain/approvals/decisions.ts';
import { hasOnlyConfinedRules, isConfinedRule } from '../../domain/approvals/permissions.ts';
import type { ReleaseReach, ReleaseScope } from '../../domain/approvals/scope.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import { CHECK_ACTIVITY_OPTIONS, identifyStarter, readApprovalPolicy } from './proofs.ts';
import { createDeclinedFailure } from './questions.ts';
import type { ClusterClaims } from '../../domain/approvals/confined-objects.ts';

/**
 * @param comparesObjects false to check only that the release's manifests are meant for its zone
 * @throws {ActivityFailure} if they are not
 */
export async function findReleaseScope(input: ReleaseInput, comparesObjects: boolean): Promise<ReleaseScope> {
  const options = { ...CHECK_ACTIVITY_OPTIONS, summary: 'checking the release against the approval policy' };
  const { services, bundles, ...reach } = await scheduleReadOnlyActivity['release.inspect'](input, options);
  const place = { zone: input.zone, services: services.map(({ service }) => service) };
  const reaches: ReleaseReach[] = [reach];
  for (const { bundle, replaces } of bundles) {
    const use = { ...place, bundle, ...(comparesObjects && { replaces }) };
    const { claims, ...ofObjects } = await scheduleReadOnlyActivity['manifests.inspect'](use, options);
    reaches.push(ofObjects);
    if (claims)
      reaches.push(await checkClaims(input.zone, { application: replaces?.application ?? '', ...claims }));
  }
  return { services, ...widestReach(reaches) };
}

const checkClaims = (
  zone: string,
  claims: ClusterClaims & { readonly application: string },
): Promise<ReleaseReach> =>
  scheduleReadOnlyActivity['application.claims'](
    claims,
    { ...CHECK_ACTIVITY_OPTIONS, summary: 'checking the release against the cluster' },
    zone,
  );

/** Refuses add-ons that were uploaded for another zone than those of the operation. */
export async function checkResourcesInInput(zones: readonly string[], input: object): Promise<void> {
  const { facts, resources } = input as { facts?: { resources?: unknown }; resources?: unknown };
  const digests = [...new Set(JSON.stringify([facts?.resources, resources]).match(/(?<="digest":")[^"]+/g))];
  if (digests.length === 0) return;
  await scheduleReadOnlyActivity['resources.checkZones'](
    { zones, digests },
    { ...CHECK_ACTIVITY_OPTIONS, summary: 'checking for which zone the add-ons were uploaded' },
  );
}

/** A comparison delivers manifests to a zone and shows its live objects, so it has the limits of a release. */
export async function authorizeComparison(zone: string, request: ReleaseRequest, raw: object): Promise<void> {
  const policy = await readApprovalPolicy();
  if (policy === null) return;
  const actor = policy.rules.some(isConfinedRule) ? await identifyStarter(policy, raw) : undefined;
  const isConfined = actor !== undefined && hasOnlyConfinedRules(policy, actor);
  const release = await findReleaseScope({ zone, request }, isConfined);
  const refusal = isConfined ? comparisonRefusal(policy, zone, release, actor) : undefined;
  if (refusal !== undefined) throw createDeclinedFailure(`Cannot plan "${request.application}": ${refusal}`);
}
