/**
 * The one place that makes a person's sentence out of a failure, whoever threw it: AWS, Kubernetes, gRPC, the network,
 * Temporal, or we. Known by their shape, so that workflows, activities and clients say the same.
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
  /** As Temporal's server has sent it. */
  readonly failure?: {
    readonly cause?: { readonly message?: string; readonly applicationFailureInfo?: unknown };
  };
}

/** What only carries another failure and says nothing itself. */
const WRAPPERS: ReadonlySet<string> = new Set([
  'ActivityFailure',
  'ChildWorkflowFailure',
  'WorkflowFailedError',
  'WorkflowUpdateFailedError',
  'CancelledFailure',
]);

/** By Temporal's names for what took too long. */
const TIMEOUTS: Readonly<Record<string, string>> = {
  START_TO_CLOSE: 'it took longer than one attempt may',
  SCHEDULE_TO_CLOSE: 'it did not succeed in time',
  SCHEDULE_TO_START: 'no worker has taken it up in time',
  HEARTBEAT: 'the worker that was at it fell silent',
};

/** Why something failed, in one sentence; what follows in further lines is evidence. */
export const reasonOf = (error: unknown): string => redactUrls(unredactedReason(error));

function unredactedReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { name, message, cause, errors, timeoutType } = error as Thrown;
  const carries = WRAPPERS.has(name) || message === 'fetch failed';
  if (carries && cause instanceof Error) return reasonOf(cause);
  if (timeoutType !== undefined) return lastReason(error) ?? TIMEOUTS[timeoutType] ?? message;
  // Of a name with several addresses, each has refused.
  if (Array.isArray(errors) && errors.length > 0) return [...new Set(errors.map(reasonOf))].join('; ');
  return (
    missingOnBorder(message) ??
    awsReason(error) ??
    kubernetesReason(error) ??
    grpcReason(error) ??
    connectionReason(error) ??
    (message || name)
  );
}

/** The type of the failure with which Temporal's SDK answers an activity that its worker does not have. */
export const UNREGISTERED_ACTIVITY = 'NotFoundError';

/** The SDK's message lists all activities of the worker. Only a border has `etcd.snapshot`, in every release. */
function missingOnBorder(message: string): string | undefined {
  const [, activity] = /^Activity function (\S+) is not registered on this Worker/.exec(message) ?? [];
  if (activity === undefined || !message.includes('"etcd.snapshot"')) return undefined;
  return `the zone's border is too old: it lacks the activity "${activity}". Run "zonewright migrate ZONE"`;
}

/** What the attempt before said, where the deadline has ended one that was at work. The SDK gives a time-out no `cause`. */
const lastReason = ({ timeoutType, failure }: Thrown): string | undefined =>
  timeoutType === 'SCHEDULE_TO_CLOSE' && failure?.cause?.applicationFailureInfo
    ? failure.cause.message
    : undefined;

/** It is of use to `aws sts decode-authorization-message` only, and longer than all the rest. */
const ENCODED = /\s*Encoded authorization failure message: \S+/;

/** Code and words, and what a person can do about it. Answers to HEAD have no words. */
function awsReason(error: Thrown): string | undefined {
  const said = awsWords(error);
  return said && withRemedy(said, error.name);
}

function awsWords({ name, message, $metadata }: Thrown): string | undefined {
  const status = $metadata?.httpStatusCode;
  if (status === undefined) return undefined;
  const words = message.replace(ENCODED, '');
  if (words !== '' && words !== 'UnknownError' && words !== name) return `${name}: ${words}`;
  const code = /^(\d+|Error|UnknownError)$/.test(name) ? '' : `${name}: `;
  return `${code}AWS answers ${status} and does not say why`;
}

/** Status, reason and words of the API server, whose refusal is a `Status` as JSON text. */
function kubernetesReason({ code, body, headers }: Thrown): string | undefined {
  if (typeof code !== 'number' || body === undefined || headers === undefined) return undefined;
  const { reason, message } = statusIn(body);
  return `${code}${reason === '' ? '' : ` ${reason}`}: ${message}`;
}

interface Status {
  readonly reason?: string;
  readonly message?: string;
  readonly details?: { readonly causes?: readonly { readonly message?: string }[] };
}

export interface StatusWords {
  readonly reason: string;
  readonly message: string;
  /** What says more than the message, e.g. which budget keeps a pod. */
  readonly causes: readonly string[];
}

/** What a body of the API server says; one that is no `Status`, such as a proxy's, is its text. */
export function statusIn(body: unknown): StatusWords {
  try {
    const { reason = '', message = '', details } = JSON.parse(String(body)) as Status;
    return { reason, message, causes: (details?.causes ?? []).flatMap((cause) => cause.message ?? []) };
  } catch {
    return { reason: '', message: String(body).trim().slice(0, 500), causes: [] };
  }
}

/** Of `14 UNAVAILABLE: no connection` what a person can use. */
function grpcReason({ code, details, message }: Thrown): string | undefined {
  const [, status = ''] = /^\d+ ([A-Z_]+):/.exec(message) ?? [];
  if (typeof code !== 'number' || typeof details !== 'string' || status === '') return undefined;
  if (status === 'DEADLINE_EXCEEDED') return 'no answer in time';
  return details === '' ? status : details;
}

/** The sentence with a remark, before its evidence. */
export const remarked = (reason: string, remark: string): string =>
  reason.replace(/\n|$/, (end) => ` (${remark})${end}`);

/** At most so many characters: what is left out is in the middle, since what failed comes first and its cause last. */
export function shortened(text: string, most: number): string {
  if (text.length <= most) return text;
  const half = Math.floor((most - 3) / 2);
  return `${text.slice(0, half)} … ${text.slice(text.length - half)}`;
}

/** What went wrong on the way to a server. */

interface NetworkError extends Error {
  readonly code?: unknown;
  readonly address?: string;
  readonly port?: number;
  readonly hostname?: string;
}

/** By the codes of Node and of undici; `at` is where it was asked, where that is known. */
const SENTENCES: Readonly<Record<string, (at: string) => string>> = {
  ECONNREFUSED: (at) => `nobody listens${at}`,
  ECONNRESET: (at) => `the connection${at} was cut`,
  EPIPE: (at) => `the connection${at} was cut`,
  UND_ERR_SOCKET: (at) => `the connection${at} was cut`,
  ETIMEDOUT: (at) => `nobody answers${at}`,
  UND_ERR_CONNECT_TIMEOUT: (at) => `nobody answers${at}`,
  UND_ERR_HEADERS_TIMEOUT: (at) => `no answer in time${at}`,
  EHOSTUNREACH: (at) => `no way leads there${at}`,
  ENETUNREACH: (at) => `no way leads there${at}`,
  ENOTFOUND: (at) => `there is no such name${at}`,
  EAI_AGAIN: (at) => `no name server answers${at}`,
  CERT_HAS_EXPIRED: () => 'the certificate of the server has expired',
  CERT_NOT_YET_VALID: () => 'the certificate of the server is not valid yet: compare the clocks',
  DEPTH_ZERO_SELF_SIGNED_CERT: () => 'the certificate of the server is signed by itself',
  SELF_SIGNED_CERT_IN_CHAIN: () =>
    'the certificate of the server is of an authority that is not trusted here',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: () =>
    'the certificate of the server is of an authority that is not trusted here',
};

/** Undefined when it is no failure of a connection. */
function connectionReason(error: Error): string | undefined {
  const { name, code, address, port, hostname } = error as NetworkError;
  if (name === 'TimeoutError') return 'no answer in time';
  const sentence = typeof code === 'string' ? SENTENCES[code] : undefined;
  if (sentence === undefined) return undefined;
  const place = address === undefined ? hostname : `${address}${port === undefined ? '' : `:${port}`}`;
  return `${sentence(place === undefined ? '' : ` at ${place}`)} (${String(code)})`;
}
