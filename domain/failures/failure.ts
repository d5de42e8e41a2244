/**
 * Turns any error into a sentence for the user: errors of AWS, Kubernetes, gRPC, the network, Temporal and zonewright.
 * They are recognized by shape, not by class, so that workflows, activities and clients produce the same text.
 */
import { redactUrls } from '../text/url-credentials.ts';
import { withRemedy } from './remedies.ts';

interface Thrown extends Error {
  readonly code?: unknown;
  readonly errors?: unknown;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly body?: unknown;
  readonly headers?: unknown;
  readonly details?: unknown;
  readonly timeoutType?: string;
  /** The raw failure from the Temporal server. */
  readonly failure?: {
    readonly cause?: { readonly message?: string; readonly applicationFailureInfo?: unknown };
  };
}

/** Errors that only wrap a cause. */
const WRAPPERS: ReadonlySet<string> = new Set([
  'ActivityFailure',
  'ChildWorkflowFailure',
  'WorkflowFailedError',
  'WorkflowUpdateFailedError',
  'CancelledFailure',
]);

/** The message for each of Temporal's timeout types. */
const TIMEOUTS: Readonly<Record<string, string>> = {
  START_TO_CLOSE: 'the attempt timed out',
  SCHEDULE_TO_CLOSE: 'it did not succeed in time',
  SCHEDULE_TO_START: 'no Temporal worker picked it up in time',
  HEARTBEAT: 'the Temporal worker that ran it stopped sending heartbeats',
};

/** Why something failed, in one sentence. Any further lines are supporting output. */
export const reasonOf = (error: unknown): string => redactUrls(unredactedReason(error));

function unredactedReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { name, message, cause, errors, timeoutType } = error as Thrown;
  const isWrapper = WRAPPERS.has(name) || message === 'fetch failed';
  if (isWrapper && cause instanceof Error) return reasonOf(cause);
  if (timeoutType !== undefined) return lastReason(error) ?? TIMEOUTS[timeoutType] ?? message;
  // Node reports one error for each address of a host name.
  if (Array.isArray(errors) && errors.length > 0) return [...new Set(errors.map(reasonOf))].join('; ');
  return (
    missingOnBorder(message) ??
    encryptedForKeylessWorker(message) ??
    awsReason(error) ??
    kubernetesReason(error) ??
    grpcReason(error) ??
    connectionReason(error) ??
    (message || name)
  );
}

/** The failure type that Temporal's SDK returns for an activity that the worker has not registered. */
export const UNREGISTERED_ACTIVITY = 'NotFoundError';

/**
 * Rewords Temporal's error for an unregistered activity if it came from a border; otherwise returns `undefined`. That
 * error lists all activities of the worker, and only a border has `etcd.snapshot`.
 */
function missingOnBorder(message: string): string | undefined {
  const [, activity] = /^Activity function (\S+) is not registered on this Worker/.exec(message) ?? [];
  if (activity === undefined || !message.includes('"etcd.snapshot"')) return undefined;
  return `the zone's border is too old: it lacks the activity "${activity}". Run "zonewright migrate ZONE"`;
}

/** Rewords the SDK's error for an encrypted task that reached a worker without a codec. */
const encryptedForKeylessWorker = (message: string): string | undefined =>
  /^Failed to parse .*Unknown encoding: binary\/encrypted/.test(message)
    ? 'the task is encrypted, and its Temporal worker cannot decrypt it: the border connects to Temporal without the zone proxy'
    : undefined;

/** The previous attempt's error, if the deadline ended a running attempt. The SDK sets no `cause` on a timeout. */
const lastReason = ({ timeoutType, failure }: Thrown): string | undefined =>
  timeoutType === 'SCHEDULE_TO_CLOSE' && failure?.cause?.applicationFailureInfo
    ? failure.cause.message
    : undefined;

/** Matches the long token in AWS authorization errors, which only `aws sts decode-authorization-message` can read. */
const ENCODED = /\s*Encoded authorization failure message: \S+/;

/** Formats an AWS error as its code, message and suggested remedy. Returns `undefined` for any other error. */
function awsReason(error: Thrown): string | undefined {
  const awsText = awsMessage(error);
  return awsText && withRemedy(awsText, error.name);
}

function awsMessage({ name, message, $metadata }: Thrown): string | undefined {
  const status = $metadata?.httpStatusCode;
  if (status === undefined) return undefined;
  const words = message.replace(ENCODED, '');
  if (words !== '' && words !== 'UnknownError' && words !== name) return `${name}: ${words}`;
  const code = /^(\d+|Error|UnknownError)$/.test(name) ? '' : `${name}: `;
  return `${code}AWS returned status ${status} without a message`;
}

/** The status code, reason and message of an API server error, whose body is a JSON `Status`. */
function kubernetesReason({ code, body, headers }: Thrown): string | undefined {
  if (typeof code !== 'number' || body === undefined || headers === undefined) return undefined;
  const { reason, message } = parseKubernetesStatus(body);
  return `${code}${reason === '' ? '' : ` ${reason}`}: ${message}`;
}

interface Status {
  readonly reason?: string;
  readonly message?: string;
  readonly details?: { readonly causes?: readonly { readonly message?: string }[] };
}

export interface KubernetesStatus {
  readonly reason: string;
  readonly message: string;
  /** Details beyond the message, such as the disruption budget that blocks an eviction. */
  readonly causes: readonly string[];
}

/** Parses an API server's error body. A body that is not a `Status`, such as a proxy's, becomes the message. */
export function parseKubernetesStatus(body: unknown): KubernetesStatus {
  try {
    const { reason = '', message = '', details } = JSON.parse(String(body)) as Status;
    return { reason, message, causes: (details?.causes ?? []).flatMap((cause) => cause.message ?? []) };
  } catch {
    return { reason: '', message: String(body).trim().slice(0, 500), causes: [] };
  }
}

/** The readable part of a gRPC error such as `14 UNAVAILABLE: no connection`. */
function grpcReason({ code, details, message }: Thrown): string | undefined {
  const [, status = ''] = /^\d+ ([A-Z_]+):/.exec(message) ?? [];
  if (typeof code !== 'number' || typeof details !== 'string' || status === '') return undefined;
  if (status === 'DEADLINE_EXCEEDED') return 'no answer in time';
  return details === '' ? status : details;
}

/** Appends a remark in parentheses to the first line of a reason. */
export const appendToFirstLine = (reason: string, remark: string): string =>
  reason.replace(/\n|$/, (end) => ` (${remark})${end}`);

/** Truncates text in the middle, because a message begins with what failed and ends with the cause. */
export function truncateMiddle(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  const half = Math.floor((maxLength - 3) / 2);
  return `${text.slice(0, half)} … ${text.slice(text.length - half)}`;
}

interface NetworkError extends Error {
  readonly code?: unknown;
  readonly address?: string;
  readonly port?: number;
  readonly hostname?: string;
}

/** The message for each connection error code of Node and undici. `at` names the address, if it is known. */
const SENTENCES: Readonly<Record<string, (at: string) => string>> = {
  ECONNREFUSED: (at) => `connection refused${at}`,
  ECONNRESET: (at) => `the connection${at} was reset`,
  EPIPE: (at) => `the connection${at} was closed`,
  UND_ERR_SOCKET: (at) => `the connection${at} was closed`,
  ETIMEDOUT: (at) => `connection timed out${at}`,
  UND_ERR_CONNECT_TIMEOUT: (at) => `connection timed out${at}`,
  UND_ERR_HEADERS_TIMEOUT: (at) => `no answer in time${at}`,
  EHOSTUNREACH: (at) => `no route to host${at}`,
  ENETUNREACH: (at) => `network unreachable${at}`,
  ENOTFOUND: (at) => `host name not found${at}`,
  EAI_AGAIN: (at) => `DNS lookup timed out${at}`,
  CERT_HAS_EXPIRED: () => 'the certificate of the server has expired',
  CERT_NOT_YET_VALID: () => 'the certificate of the server is not valid yet: compare the clocks',
  DEPTH_ZERO_SELF_SIGNED_CERT: () => 'the certificate of the server is self-signed',
  SELF_SIGNED_CERT_IN_CHAIN: () => 'the certificate of the server is from an untrusted CA',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: () => 'the certificate of the server is from an untrusted CA',
};

/** Describes a network connection error. Returns `undefined` for any other error. */
function connectionReason(error: Error): string | undefined {
  const { name, code, address, port, hostname } = error as NetworkError;
  if (name === 'TimeoutError') return 'no answer in time';
  const sentence = typeof code === 'string' ? SENTENCES[code] : undefined;
  if (sentence === undefined) return undefined;
  const place = address === undefined ? hostname : `${address}${port === undefined ? '' : `:${port}`}`;
  return `${sentence(place === undefined ? '' : ` at ${place}`)} (${String(code)})`;
}
