/** Has the workers find out what a release touches. Nothing that the client says about it is trusted. */
import { patched } from '@temporalio/workflow';
import type { ReleaseInput } from '../../activities/service/release-scope-queries.ts';
import type { ReleaseRequest } from '../../domain/applications/release.ts';
import { widestReach } from '../../domain/approvals/confined-release.ts';
import { comparisonRefusal } from '../../domain/approvals/decisions.ts';
import { hasOnlyConfinedRules, isConfinedRule } from '../../domain/approvals/permissions.ts';
import type { ReleaseReach, ReleaseScope } from '../../domain/approvals/scope.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import { CHECK_ACTIVITY_OPTIONS, identifyStarter, readApprovalPolicy } from './proofs.ts';
import { createDeclinedFailure } from './questions.ts';

/** False in a run that began when any bundle was delivered to any zone. */
export const checksBundles = (): boolean => patched('bundles-bound-to-zones');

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
    reaches.push(await scheduleReadOnlyActivity['manifests.inspect'](use, options));
  }
  return { services, ...widestReach(reaches) };
}

/** A comparison delivers manifests to a zone and shows its live objects, so it has the limits of a release. */
export async function authorizeComparison(zone: string, request: ReleaseRequest, raw: object): Promise<void> {
  const policy = checksBundles() ? await readApprovalPolicy() : null;
  if (policy === null) return;
  const actor = policy.rules.some(isConfinedRule) ? await identifyStarter(policy, raw) : undefined;
  const isConfined = actor !== undefined && hasOnlyConfinedRules(policy, actor);
  const release = await findReleaseScope({ zone, request }, isConfined);
  const refusal = isConfined ? comparisonRefusal(policy, zone, release, actor) : undefined;
  if (refusal !== undefined) throw createDeclinedFailure(`Cannot plan "${request.application}": ${refusal}`);
}
