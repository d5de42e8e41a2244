/** Whether the worker nodes that boot from an image can enforce NetworkPolicies. That takes only its agents. */
import { NETWORK_POLICY_AGENT } from '../machines/network-policy.ts';
import { AGENTS_TAG, BAKE_TAG } from './tags.ts';

type Tags = Readonly<Record<string, string>>;

export const imageEnforcesPolicies = (tags: Tags): boolean =>
  (tags[AGENTS_TAG] ?? '').split(' ').includes(NETWORK_POLICY_AGENT);

/**
 * Returns the "expected" text of a validation error if a zone needs the agent and its image is known to lack it. A
 * copied or shared image has no tags.
 */
export function imageNetworkPolicyProblem(
  spec: { readonly kubernetes: { readonly networkPolicy?: boolean | undefined } },
  imageId: string,
  tags: Tags,
): string | undefined {
  if (!spec.kubernetes.networkPolicy || imageEnforcesPolicies(tags) || tags[BAKE_TAG] === undefined)
    return undefined;
  return `an image that supports "kubernetes.networkPolicy": ${imageId} was baked by an earlier version of zonewright. Use a new image; "zonewright zone update FILE --image" bakes one from the zone's recipe`;
}
