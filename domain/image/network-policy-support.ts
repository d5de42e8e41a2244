/** Whether the worker nodes that boot from an image can enforce NetworkPolicies. That takes only its agents. */
import { NETWORK_POLICY_AGENT } from '../machines/network-policy.ts';
import { AGENTS_TAG } from './tags.ts';

type Tags = Readonly<Record<string, string>>;

export const imageEnforcesPolicies = (tags: Tags): boolean =>
  (tags[AGENTS_TAG] ?? '').split(' ').includes(NETWORK_POLICY_AGENT);
