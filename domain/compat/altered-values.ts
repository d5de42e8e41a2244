/** Recognizes the services whose instances an earlier release started with altered values. */
import { findKubeletVariableExpansions } from '../services/spec/expansion.ts';
import type { ServiceSpec } from '../services/spec/service.ts';
import { containerArgs } from '../services/spec/values.ts';

/** True if the service has arguments, variables or mount paths that releases up to 0.2.0 could pass on incorrectly. */
export const hasValuesAlteredByOldReleases = ({ containers }: ServiceSpec): boolean =>
  containers.some(
    (container) =>
      findKubeletVariableExpansions(containerArgs(container), container.environment).length > 0 ||
      (typeof container.args === 'string' && /\\|[^\S \t\n]/.test(container.args)) ||
      Object.values(container.volumes).some((target) => target.endsWith(':ro')),
  );

/** The plan's note on replacing instances that an earlier release misconfigured, although the spec is unchanged. */
export const ALTERED_VALUES_NOTE =
  'note: an earlier release changed arguments, variables or mount paths of the old instances; the new ones get them as written';
