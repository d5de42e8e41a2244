import type { PlannedStep } from '../../plan.ts';
import { clusterTag } from '../spec/cloud-roles.ts';
import type { ZoneLayout } from '../layout/layout.ts';
import { TAGGED_KINDS, type Tags } from '../spec/tags.ts';

/** Adds the zone's tags to its steps. Tags are set at creation, because tag policies can reject untagged resources. */
export const withZoneTags = (layout: ZoneLayout, steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.map((step) => {
    const tags = TAGGED_KINDS.includes(step.kind)
      ? { ...layout.spec.tags, ...forControllers(layout, step) }
      : {};
    return Object.keys(tags).length === 0 ? step : { ...step, tags };
  });

/**
 * Returns the tags by which in-cluster controllers find AWS resources that they can use but must not delete:
 * https://cloud-provider-aws.sigs.k8s.io/prerequisites/
 */
function forControllers({ spec, domain }: ZoneLayout, { kind, step, role }: PlannedStep): Tags {
  if (!spec.resources?.some((resource) => resource.role)) return {};
  const shared = { [clusterTag(domain)]: 'shared' };
  if (kind === 'subnet' && step.includes('public')) return { ...shared, 'kubernetes.io/role/elb': '1' };
  return role === 'worker' && ['instance', 'security-group'].includes(kind) ? shared : {};
}
