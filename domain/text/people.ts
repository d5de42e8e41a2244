import { printable } from './printable.ts';
import { redactUrls } from './url-credentials.ts';

/** Somebody who did something: an account, and the person's name where it is known. */
interface Person {
  readonly actor: string;
  readonly actorName?: string | undefined;
}

/** Who it was, as people read it: `Alice Doe (slack:U123)`, `alice@example.com`. */
export const personName = ({ actor, actorName }: Person): string =>
  printable(actorName === undefined ? actor : `${actorName} (${actor})`);

/** `: the reason`, to follow who did something; empty without a reason. */
export const reasonSuffix = (reason: string | undefined): string => (reason ? `: ${printable(reason)}` : '');

/** A reason is stored in the history and the record, so a credential in a URL that it quotes is removed first. */
export const withRedactedReason = <T extends { readonly reason?: string | undefined }>(request: T): T =>
  request.reason === undefined ? request : { ...request, reason: redactUrls(request.reason) };
