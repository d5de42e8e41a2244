import type { PlannedStep } from '../../plan.ts';
import { clusterTag } from '../spec/cloud-roles.ts';
import type { ZoneLayout } from '../layout/layout.ts';
import { TAGGED_KINDS, type Tags } from '../spec/tags.ts';

/** Steps with the tags of their zone. These are given at creation, since organisations refuse what is made without theirs. */
export const tagged = (layout: ZoneLayout, steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.map((step) => {
    const tags = TAGGED_KINDS.includes(step.kind)
      ? { ...layout.spec.tags, ...forControllers(layout, step) }
      : {};
    return Object.keys(tags).length === 0 ? step : { ...step, tags };
  });

/** What controllers of the cluster find and may use, and never delete: https://cloud-provider-aws.sigs.k8s.io/prerequisites/ */
function forControllers({ spec, domain }: ZoneLayout, { kind, step, role }: PlannedStep): Tags {
  if (!spec.resources?.some((resource) => resource.role)) return {};
  const shared = { [clusterTag(domain)]: 'shared' };
  if (kind === 'subnet' && step.includes('public')) return { ...shared, 'kubernetes.io/role/elb': '1' };
  return role === 'worker' && ['instance', 'security-group'].includes(kind) ? shared : {};
}
