import type { PlannedStep } from '../../plan.ts';
import { clusterTag } from '../spec/cloud-roles.ts';
import type { ZoneLayout } from '../layout/layout.ts';
import type { ZoneSpec } from '../spec/spec.ts';
import { TAGGED_KINDS, type Tags } from '../spec/tags.ts';

/** Adds the zone's tags to its steps. Tags are set at creation, because tag policies can reject untagged resources. */
export const withZoneTags = (layout: ZoneLayout, steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.map((step) => {
    const tags = TAGGED_KINDS.includes(step.kind)
      ? { ...layout.spec.tags, ...(hasControllerRoles(layout.spec) && controllerTags(layout.domain, step)) }
      : {};
    return Object.keys(tags).length === 0 ? step : { ...step, tags };
  });

/** Whether the zone runs a controller that calls AWS. */
export const hasControllerRoles = ({ resources = [] }: ZoneSpec): boolean =>
  resources.some(({ role }) => role);

/**
 * Returns the tags by which in-cluster controllers find AWS resources that they can use but must not delete:
 * https://cloud-provider-aws.sigs.k8s.io/prerequisites/
 */
export function controllerTags(
  domain: string,
  { kind, step, role }: { readonly kind: string; readonly step: string; readonly role?: string | undefined },
): Tags {
  const shared = { [clusterTag(domain)]: 'shared' };
  if (kind === 'subnet' && step.includes('public')) return { ...shared, 'kubernetes.io/role/elb': '1' };
  return role === 'worker' && ['instance', 'security-group'].includes(kind) ? shared : {};
}
