import { ZonewrightError } from '../../errors.ts';
import { validateSteps, type PlannedStep } from '../../plan.ts';
import { resourceRefsByStep, type ManifestEntry, type ResourceRef } from './zone-manifest.ts';

/**
 * Returns the ids and outputs of the existing resources that the steps depend on, keyed by step id.
 *
 * @param refusal the start of the error message, e.g. `Cannot join worker-2 to zone "zone03"`
 * @throws {ZonewrightError} `Conflict` if the manifest lacks a required resource
 */
export function requireExistingResources(
  steps: readonly PlannedStep[],
  needs: readonly string[],
  parts: readonly ManifestEntry[],
  refusal: string,
): Record<string, ResourceRef> {
  const refs = resourceRefsByStep(parts);
  const missing = needs.filter((step) => !refs.has(step));
  if (missing.length > 0) {
    throw new ZonewrightError(
      'Conflict',
      `${refusal}: its manifest lacks ${missing.map((step) => `"${step}"`).join(', ')}`,
      { details: { missing } },
    );
  }
  validateSteps(steps, refs);
  return Object.fromEntries([...refs].filter(([step]) => needs.includes(step)));
}
