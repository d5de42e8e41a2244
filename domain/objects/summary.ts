/** What workflows and clients learn about Kubernetes objects: counts and names, never their content. */

/** A number of objects, and the names of the first ones, such as `ConfigMap shop/prices`. */
export interface ObjectList {
  readonly count: number;
  readonly first: readonly string[];
}

export interface RestoreObjectsResult {
  readonly zone: string;
  readonly sourceZone: string;
  readonly backup: string;
  readonly namespace?: string;
  readonly created: number;
  readonly overwritten: number;
  readonly unchanged: number;
  readonly skipped: number;
  /**
   * The objects that the zone refused, each with the reason. The operation fails if there are any, unless a user
   * answers `continue`.
   */
  readonly failed: ObjectList;
  /** The backup that holds the previous state of the overwritten objects. Absent if none was overwritten. */
  readonly safety?: string;
}

/** The objects that users created in a running zone, which a new zone does not get by itself. */
export interface UserObjects extends ObjectList {
  /** The number of objects of each kind. */
  readonly kinds: Readonly<Record<string, number>>;
}

/** Lists the first names, as many as fit into `maxLength` characters, so that a payload stays small. */
export function objectListOf(names: readonly string[], maxLength = 1_000): ObjectList {
  let length = 0;
  const end = names.findIndex((name, at) => (length += name.length + 3) > maxLength && at > 0);
  return { count: names.length, first: end < 0 ? names : names.slice(0, end) };
}

/** Formats a list as `ConfigMap shop/prices, Secret shop/db and 3 more`. */
export const objectListText = ({ count, first }: ObjectList, separator = ', '): string =>
  `${first.join(separator)}${count > first.length ? ` and ${count - first.length} more` : ''}`;

/** What a plan says about a restore into another zone than the backup's. */
export const OTHER_ZONE_NOTES: readonly string[] = [
  "the contents of volumes do not come back: the source zone's PersistentVolumes are left alone, and each claim asks for a new, empty volume",
  'Services get new cluster IPs and load balancers, and service account tokens are issued again',
];

/** What a plan adds about a restore into another zone without `isolated`. */
export const ACTIVE_AT_ONCE_NOTE =
  'restored Ingresses, external-dns annotations and CronJobs are active at once, even if the source zone still runs';

/** What a plan says about a restore with `isolated`. `isolation.ts` has the rules. */
export const ISOLATION_NOTES: readonly string[] = [
  'left out: PersistentVolumes, Ingresses, custom resources, admission webhooks, Jobs, workloads on the host network, and known DNS and cloud controllers such as external-dns',
  'disarmed: LoadBalancer Services become ClusterIP Services, external-dns and IAM role annotations are removed, AWS access keys are replaced by an invalid key, CronJobs are suspended, and claims get empty volumes that are deleted with the zone',
  'the other workloads run with their real Secrets and can reach the internet, including any database or API that those Secrets open',
];
