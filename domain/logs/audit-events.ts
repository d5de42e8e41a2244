/** The events of an API server's audit log: https://kubernetes.io/docs/reference/config-api/apiserver-audit.v1/ */

/** An event as Kubernetes wrote it. Only the fields that zonewright reads are listed. */
export interface AuditEvent {
  readonly auditID: string;
  /** `ResponseStarted` for the start of a watch or an exec, otherwise `ResponseComplete`. */
  readonly stage: string;
  readonly stageTimestamp: string;
  readonly verb: string;
  readonly requestURI: string;
  /** Has no name if the request was not authenticated. */
  readonly user: { readonly username?: string };
  readonly impersonatedUser?: { readonly username?: string };
  readonly responseStatus?: { readonly code?: number };
}

/** Parses one event from each line. Skips lines that are not events, such as one that a power cut left unfinished. */
export const parseAuditEvents = (text: string): AuditEvent[] =>
  text.split('\n').flatMap((line) => {
    try {
      const event = JSON.parse(line) as AuditEvent;
      return typeof event.stageTimestamp === 'string' && typeof event.user === 'object' ? [event] : [];
    } catch {
      return [];
    }
  });

/** Formats an event as time, user, verb, path and HTTP status. */
export function formatAuditEvent(event: AuditEvent): string {
  const { stageTimestamp, user, impersonatedUser, verb, requestURI, responseStatus } = event;
  const as = impersonatedUser === undefined ? '' : ` as ${impersonatedUser.username}`;
  const who = `${user.username ?? '(unauthenticated)'}${as}`;
  return `${stageTimestamp.slice(0, 19)} ${who}  ${verb} ${requestURI} ${responseStatus?.code ?? ''}`;
}
