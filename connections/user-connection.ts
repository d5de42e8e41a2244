/** Connects to the zone proxy's listener for users, with the AWS identity of a context. */
import { STSClient } from '@aws-sdk/client-sts';
import { credentials, Metadata, status, type CallCredentials, type StatusObject } from '@grpc/grpc-js';
import { Connection, defaultGrpcRetryOptions, type GrpcRetryOptions } from '@temporalio/client';
import { splitHostPort } from '../domain/network/host-port.ts';
import {
  CHALLENGE_HEADER,
  loginSignedText,
  TOKEN_HEADER,
  type LoginToken,
} from '../domain/users/protocol.ts';
import { areCredentialsBad, asClientError } from './aws.ts';
import { cancelIfConnectionClosed, retryUntilCancelled } from './closed-calls.ts';
import type { ZonewrightContext } from './contexts.ts';
import { signStsRequest } from './proofs.ts';
import { awsConnectionOf, withReloadedCredentials } from './roles.ts';
import { checkAgainst, ipAddressOf, PLACEHOLDER_SERVER_NAME } from './tls-server-name.ts';

const CHANNEL_ARGS = {
  'grpc.enable_http_proxy': 0,
  // A terminated instance closes no connection, so only a missed ping reveals its loss.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 15_000,
  'grpc.max_reconnect_backoff_ms': 5_000,
  'grpc.max_receive_message_length': 64 * 1024 * 1024,
};

/** More than the SDK's ten attempts, so that the challenge of a proxy that returns at the last attempt is answered. */
const MAX_ATTEMPTS = 13;
/** Few enough that the first call fails with its cause, such as an untrusted certificate, and not with its deadline. */
const FIRST_CALL_ATTEMPTS = 6;

/** Holds a connection's token, and signs a new token whenever the proxy sends a new challenge. */
class LoginTokens {
  readonly #context: ZonewrightContext;
  #challenge: string | undefined;
  #token: Promise<LoginToken> | undefined;
  /** Why the latest token could not be signed. gRPC passes on only the message. */
  signingError: unknown;

  constructor(context: ZonewrightContext) {
    this.#context = context;
  }

  get callCredentials(): CallCredentials {
    return credentials.createFromMetadataGenerator((_call, done) => {
      this.#metadata().then((metadata) => done(null, metadata), done);
    });
  }

  /** Notes that the proxy refused the token. Returns true if it asked for a new one. */
  onRefusal({ metadata }: StatusObject): boolean {
    const challenge = metadata.get(CHALLENGE_HEADER)[0]?.toString();
    if (challenge !== this.#challenge) this.#token = undefined;
    this.#challenge = challenge;
    return challenge !== undefined;
  }

  async #metadata(): Promise<Metadata> {
    const metadata = new Metadata();
    if (this.#challenge === undefined) return metadata;
    try {
      this.#token ??= this.#sign(this.#challenge);
      metadata.set(TOKEN_HEADER, Buffer.from(JSON.stringify(await this.#token)));
      this.signingError = undefined;
      return metadata;
    } catch (cause) {
      this.#token = undefined;
      this.signingError = asClientError(this.#context, cause);
      const code = areCredentialsBad(cause) ? status.UNAUTHENTICATED : status.UNAVAILABLE;
      throw Object.assign(new Error(`cannot sign with your AWS credentials: ${(cause as Error).message}`), {
        code,
      });
    }
  }

  async #sign(challenge: string): Promise<LoginToken> {
    const { temporal, store } = this.#context;
    const text = loginSignedText({ address: temporal.address, bucket: store.bucket }, challenge);
    const sts = new STSClient(withReloadedCredentials(awsConnectionOf(this.#context)));
    return { challenge, headers: await signStsRequest(sts, text).finally(() => sts.destroy()) };
  }
}

function retryOptions(tokens: LoginTokens, isLoggedIn: () => boolean): GrpcRetryOptions {
  const usual = defaultGrpcRetryOptions();
  return {
    retryableDecider(attempt, result) {
      if (result.code === status.UNAUTHENTICATED) return tokens.onRefusal(result) && attempt < MAX_ATTEMPTS;
      return (isLoggedIn() || attempt < FIRST_CALL_ATTEMPTS) && usual.retryableDecider(attempt, result);
    },
    delayFunction: (attempt, result) =>
      result.code === status.UNAUTHENTICATED ? 0 : usual.delayFunction(attempt, result),
  };
}

/** Connects and logs in. @param ca the CA certificates that verify the proxy */
export async function connectAsUser(
  context: ZonewrightContext,
  ca: Buffer,
  timeoutMs: number,
): Promise<Connection> {
  const { address, tls } = context.temporal;
  const host = tls?.serverName ?? splitHostPort(address).host;
  const tokens = new LoginTokens(context);
  let isLoggedIn = false;
  const connection = Connection.lazy({
    address,
    credentials: credentials.createSsl(ca, null, null, { checkServerIdentity: checkAgainst(host) }),
    callCredentials: [tokens.callCredentials],
    interceptors: [retryUntilCancelled(retryOptions(tokens, () => isLoggedIn)), cancelIfConnectionClosed],
    channelArgs: {
      ...CHANNEL_ARGS,
      'grpc.ssl_target_name_override': ipAddressOf(host) ? PLACEHOLDER_SERVER_NAME : host,
    },
  });
  try {
    await connection.withDeadline(Date.now() + timeoutMs, () => connection.workflowService.getSystemInfo({}));
    isLoggedIn = true;
    return connection;
  } catch (error) {
    await connection.close();
    throw tokens.signingError ?? error;
  }
}
