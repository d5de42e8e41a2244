import { printable } from './printable.ts';
import { redactUrls } from './url-credentials.ts';

/** An actor's id, and its display name if that is known. */
interface Person {
  readonly actor: string;
  readonly actorName?: string | undefined;
}

/** Formats an actor: `Alice Doe (slack:U123)`, `alice@example.com`. */
export const formatUserIdentity = ({ actor, actorName }: Person): string =>
  printable(actorName === undefined ? actor : `${actorName} (${actor})`);

/** Formats a reason as `: the reason`, to follow an actor's name; empty if there is no reason. */
export const reasonSuffix = (reason: string | undefined): string => (reason ? `: ${printable(reason)}` : '');

/** Removes URL credentials from a request's `reason`, which is stored in the workflow history and operation record. */
export const withRedactedReason = <T extends { readonly reason?: string | undefined }>(request: T): T =>
  request.reason === undefined ? request : { ...request, reason: redactUrls(request.reason) };
