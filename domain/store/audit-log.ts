/** The keys under which the zone store holds the API servers' audit logs. */

/** The zone store folder of all audit logs. It is outside `zones/`, so that a lifecycle rule can select it. */
export const AUDIT_STORE_FOLDER = 'audit/';
/** How long the zone store keeps an audit log. */
export const AUDIT_LOG_DAYS = 90;

export const auditLogPrefix = (zone: string, storePrefix = ''): string =>
  `${storePrefix}${AUDIT_STORE_FOLDER}${zone}/`;

/** The start of the names of objects that were uploaded at this time. Names sort by it. */
export const auditObjectTime = (at: Date): string => at.toISOString().replace('T', '/');

/** The end of the names of a director's objects. @param userId the `aws:userid` of its instance credentials */
export const auditObjectSuffix = (userId: string): string => `_${userId}.jsonl.gz`;
