/** The settings of the API server that depend on the zone file, and what they need from an image. */
import { z } from 'zod';
import { ACCESS_LEVELS } from '../access.ts';

/** The variable through which the join agent passes flags to `kube-apiserver.service`. */
export const API_SERVER_FLAGS_VARIABLE = 'ZW_API_SERVER_FLAGS';

/** Flags that would override those in the variable, or that the API server refuses to combine with them. */
const CONFLICTING_FLAG =
  /^--(anonymous-auth|authentication-config|oidc-|audit-(log-path|policy-file)|admission-control-config-file)/;

/** Whether the API server's command line expands the variable, and has no flag of its own for the same settings. */
export function takesZoneFlags(command: string): boolean {
  const words = command.split(/\s+/);
  return (
    words.includes(`$${API_SERVER_FLAGS_VARIABLE}`) && !words.some((word) => CONFLICTING_FLAG.test(word))
  );
}

/** What `takesZoneFlags` asks of a unit, for error messages. */
export const UNIT_THAT_TAKES_ZONE_FLAGS = `"LogsDirectory=kubernetes", and a command that ends with $${API_SERVER_FLAGS_VARIABLE} and has no flags for anonymous access, OpenID, the audit log or an admission configuration`;

/** The prefix of the user and group names in an ID token. It keeps them apart from Kubernetes' and zonewright's own. */
export const OPENID_PREFIX = 'oidc:';

/** `cluster.signIn` in a director's `machine.json`: the OpenID provider whose ID tokens the API server accepts. */
export const apiServerSignInSchema = z.strictObject({
  issuer: z.string(),
  clientId: z.string(),
  emailDomains: z.array(z.string()),
  authority: z.string().optional(),
  groupsClaim: z.string(),
  groups: z.record(z.string(), z.enum(ACCESS_LEVELS)),
});
export type ApiServerSignIn = z.output<typeof apiServerSignInSchema>;
