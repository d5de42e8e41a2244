/**
 * Verifies users' tokens. A challenge is signed with a key that only this process has, and covers the client's address
 * and port. A copy of a token is therefore useless on another connection, at another replica and after a restart.
 */
import type { STSClient } from '@aws-sdk/client-sts';
import { status } from '@grpc/grpc-js';
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { askStsForSigner, isBoundToText } from '../../../activities/pki/sts-identity.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { sha256Hex } from '../../../domain/hash.ts';
import {
  CHALLENGE_HEADER,
  loginSignedText,
  loginTokenSchema,
  TOKEN_HEADER,
  type LoginToken,
  type TokenAudience,
} from '../../../domain/users/protocol.ts';
import type { IncomingCall } from '../relay.ts';
import { Refusal } from './refusal.ts';

const TOKEN_LIFETIME_MS = 5 * MINUTE;
const STS_TIMEOUT_MS = 10_000;
/** The listener is public, so these limit what unknown callers can consume. */
const MAX_STS_CALLS_PER_HOST = 16;
const MAX_CACHED_TOKENS = 2_000;

export class TokenVerifier {
  readonly #key = randomBytes(32);
  readonly #sts: STSClient;
  readonly #audience: TokenAudience;
  readonly #now: () => number;
  /** The ARNs of signers by the hash of their token, oldest first. */
  readonly #signers = new Map<string, Promise<string>>();
  readonly #stsCalls = new Set<{ readonly host: string }>();

  constructor(sts: STSClient, audience: TokenAudience, now: () => number = Date.now) {
    this.#sts = sts;
    this.#audience = audience;
    this.#now = now;
  }

  /** Returns the caller's ARN. @throws {Refusal} with a challenge, if a new token would help */
  async signerOf(call: IncomingCall): Promise<string> {
    const peer = call.getPeer();
    const text = call.metadata.get(TOKEN_HEADER)[0]?.toString();
    if (text === undefined)
      throw this.#askForToken(peer, 'the call has no token; set "temporal.awsIdentity" in the context');
    const token = parseToken(text);
    const expiresAt = Number.parseInt(token.challenge, 10);
    if (!isSameSecret(token.challenge, this.#challenge(peer, expiresAt)))
      throw this.#askForToken(peer, 'the token was signed for another connection');
    if (expiresAt <= this.#now()) throw this.#askForToken(peer, 'the token has expired');
    if (!isBoundToText(token.headers, loginSignedText(this.#audience, token.challenge)))
      throw new Refusal(
        `the token was signed for another control plane; expected "temporal.address" to be "${this.#audience.address}", and "store.bucket" to be its bucket`,
        status.UNAUTHENTICATED,
      );
    const hash = sha256Hex(text);
    return this.#signers.get(hash) ?? this.#remember(hash, this.#askSts(token, peer));
  }

  #challenge(peer: string, expiresAt: number): string {
    return `${expiresAt}.${createHmac('sha256', this.#key).update(`${expiresAt} ${peer}`).digest('hex')}`;
  }

  #askForToken(peer: string, reason: string): Refusal {
    // Rounded, so that concurrent calls get the same challenge and share one token.
    const expiresAt = Math.floor(this.#now() / MINUTE) * MINUTE + TOKEN_LIFETIME_MS;
    const refusal = new Refusal(reason, status.UNAUTHENTICATED);
    refusal.metadata.set(CHALLENGE_HEADER, this.#challenge(peer, expiresAt));
    return refusal;
  }

  #remember(hash: string, signer: Promise<string>): Promise<string> {
    const [oldest = ''] = this.#signers.keys();
    if (this.#signers.size >= MAX_CACHED_TOKENS) this.#signers.delete(oldest);
    this.#signers.set(hash, signer);
    signer.catch(() => this.#signers.delete(hash));
    return signer;
  }

  async #askSts({ headers }: LoginToken, peer: string): Promise<string> {
    const stsCall = { host: peer.replace(/:\d+$/, '') };
    if ([...this.#stsCalls].filter(({ host }) => host === stsCall.host).length >= MAX_STS_CALLS_PER_HOST)
      throw new Refusal('too many logins from this address at once', status.RESOURCE_EXHAUSTED);
    this.#stsCalls.add(stsCall);
    const signer = await askStsForSigner(this.#sts, headers, AbortSignal.timeout(STS_TIMEOUT_MS))
      .catch((error: Error) => {
        throw new Refusal(`AWS STS did not answer the zone proxy (${error.name})`, status.UNAVAILABLE);
      })
      .finally(() => this.#stsCalls.delete(stsCall));
    if ('rejection' in signer) throw new Refusal(signer.rejection, status.UNAUTHENTICATED);
    return signer.aws;
  }
}

const isSameSecret = (given: string, expected: string): boolean =>
  timingSafeEqual(Buffer.from(sha256Hex(given)), Buffer.from(sha256Hex(expected)));

function parseToken(text: string): LoginToken {
  try {
    return loginTokenSchema.parse(JSON.parse(text));
  } catch {
    throw new Refusal('the token is malformed', status.UNAUTHENTICATED);
  }
}
