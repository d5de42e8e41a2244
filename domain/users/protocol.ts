/**
 * What a client and the zone proxy's listener for users exchange, besides Temporal's API.
 *
 * The proxy answers a call that has no current token with a challenge. The client signs an STS request over the
 * challenge, and repeats the call with that request as its token.
 */
import { z } from 'zod';
import { signedHeadersSchema } from '../access.ts';

export const CHALLENGE_HEADER = 'zonewright-challenge';
export const TOKEN_HEADER = 'zonewright-token-bin';

export const loginTokenSchema = z.object({ challenge: z.string().max(200), headers: signedHeadersSchema });
export type LoginToken = z.output<typeof loginTokenSchema>;

/** Identifies a control plane. A token names it, so that another control plane cannot pass the token on. */
export interface TokenAudience {
  readonly address: string;
  readonly bucket: string;
}

export const loginSignedText = ({ address, bucket }: TokenAudience, challenge: string): string =>
  JSON.stringify(['zonewright login', address.toLowerCase(), bucket, challenge]);

/** The gRPC method that returns the IP address from which it was called. */
export const GET_CALLER_ADDRESS = '/zonewright.Users/GetCallerAddress';

/** The gRPC method that fetches a URL of the Temporal UI. Its request is the path, and its response a `UiPage` in JSON. */
export const GET_UI_PAGE = '/zonewright.Users/GetUiPage';

export interface UiPage {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** In base64. */
  readonly body: string;
}
