/** Lists the resources that a rollback must keep after an undo has failed, because they limit the harm of that failure. */
import type { Kind } from './index.ts';

/** Without these, a rejected version would get a share of the traffic, and lose its nodes' secrets or its budget. */
const ROLL_SETTINGS: readonly Kind[] = ['service-traffic', 'service-placement', 'disruption-budget'];

/** The new instances serve in place of old ones that could not be brought back. */
const NEW_INSTANCES: readonly Kind[] = ['service-generation', 'service-growth', ...ROLL_SETTINGS];

/** By the kind of step whose undo failed: the kinds of step that are then not undone. */
const PROTECTIONS: Partial<Record<Kind, readonly Kind[] | 'all'>> = {
  'service-generation': ROLL_SETTINGS,
  'service-growth': ROLL_SETTINGS,
  'service-shrink': NEW_INSTANCES,
  'service-withdrawal': NEW_INSTANCES,
  // etcd counts a voting member towards its quorum, so the director must keep running, with all its resources.
  'etcd-voter': 'all',
  // The old directors must not start beside the director with the restored etcd. While they are stopped, the safety backup
  // stays too.
  instance: ['instance-halt', 'etcd-backup'],
  // Route 53 would keep sending traffic to a zone that has failed.
  'environment-names': ['health-check'],
};

/** True if a step of `kind` must not be undone after the undo of a step of kind `failed` has failed. */
export function protectsAgainst(kind: Kind, failed: Kind): boolean {
  const kinds = PROTECTIONS[failed] ?? [];
  return kinds === 'all' || kinds.includes(kind);
}
