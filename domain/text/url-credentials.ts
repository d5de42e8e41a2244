/**
 * Finds and hides credentials inside URLs: a user with a password, a token in the query, the path of a chat webhook.
 */

const MASK = '***';

/** Names of query parameters that carry a secret end with one of these: `access_token`, `apiKey`, `X-Amz-Signature`. */
const SECRET_NAME =
  /(token|secret|password|passwd|pwd|signature|credential|(api|access|auth|routing|secret)[-_]?key|^sig)$/i;

/**
 * Each pattern captures the text before a credential, and then the credential. Lengths are bounded to keep the search
 * linear.
 */
const USER_INFO: readonly RegExp[] = [
  /(:\/\/)([^\s/?#:"<>[]{0,256}:[^\s/?#"]{1,4096})(?=@)/g,
  // A password with an unencoded "/", "?" or "#". A port, or a variable that stands for one, is not a password.
  /(:\/\/)([^\s/?#:@"<>[]{0,256}:(?!\d+\b|\$[{(A-Z])[^\s"@]{1,256})(?=@)/g,
  // In an HTTP URL, a user name without a password is treated as a token. Sentry DSN keys are public, so they are exempt.
  /(https?:\/\/)(?![0-9a-f]{32}@[\w.:-]+\/\d+\b)([^\s/?#:@"<>[]{1,4096}:?)(?=@)/gi,
];
const WEBHOOK_PATH =
  /(:\/\/(?:hooks\.slack\.com\/(?:services|workflows|triggers)|discord(?:app)?\.com\/api\/webhooks)\/)([\w/*-]+)/gi;
const URL_IN_TEXT = /:\/\/[^\s"<>]+/g;
const PARAMETER = /([?&;#]([\w.-]{1,64})=)([^&;#'`]+)/g;

/** `$PASSWORD`, `${PASSWORD}`, `$(cat file)` or `{{password}}`: a program fills in the secret later. */
const PLACEHOLDER = /^(?:[^:]*:)?(?:\$[A-Z_][A-Z0-9_]*$|\$\{|\$\(|\{\{)/;

function replaceCredentials(text: string, mask: string): string {
  if (!text.includes('://')) return text;
  const hide = (before: string, secret: string): string =>
    before + (PLACEHOLDER.test(secret) ? secret : mask);
  const hideParameter = (all: string, before: string, name: string, value: string): string =>
    SECRET_NAME.test(name) ? hide(before, value) : all;
  return [...USER_INFO, WEBHOOK_PATH]
    .reduce(
      (rest, pattern) => rest.replace(pattern, (_, before: string, secret: string) => hide(before, secret)),
      text,
    )
    .replace(URL_IN_TEXT, (url) => url.replace(PARAMETER, hideParameter));
}

/** The text with `***` in place of each credential in its URLs. */
export const redactUrls = (text: string): string => replaceCredentials(text, MASK);

/** True if a text has a URL with credentials, or with the `***` mask because it was copied from redacted output. */
export const hasUrlCredentials = (text: string): boolean =>
  text.includes(`://${MASK}@`) || replaceCredentials(text, '') !== text;

/** A value that was meant as a URL and is malformed: its scheme is missing, or its password has spaces or quotes. */
const MALFORMED =
  /^(["']?(?:[a-z][a-z0-9+]*:\/\/)?)(?!mailto:)[\w.%-]+:(?!\/\/|\d+\b|\$[{(A-Z]).{1,256}@(?!sha\d+:)(?=[\w-]+[.:/])/i;

/** A copy of plain data without credentials, for showing a value that was refused. */
export function redactValue(value: unknown): unknown {
  if (typeof value === 'string') return redactUrls(value).replace(MALFORMED, `$1${MASK}@`);
  if (Array.isArray(value)) return value.map(redactValue);
  if (!isPlainObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [redactUrls(key), redactValue(one)]));
}

export interface FoundCredential {
  readonly path: string;
  readonly value: string;
}

/** Every text in plain data that has a URL with a credential, and its path there. */
export function findUrlCredentials(value: unknown, path = ''): FoundCredential[] {
  if (typeof value === 'string') return hasUrlCredentials(value) ? [{ path, value }] : [];
  if (Array.isArray(value)) return value.flatMap((one, at) => findUrlCredentials(one, `${path}[${at}]`));
  if (!isPlainObject(value)) return [];
  return Object.entries(value).flatMap(([key, one]) =>
    findUrlCredentials(one, path === '' ? key : `${path}.${key}`),
  );
}

const isPlainObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  Object.prototype.toString.call(value) === '[object Object]';

/**
 * Returns a URL that is safe to store: without its user and password, and without its query if that contains a token.
 */
export function withoutCredentials(url: string): string {
  if (!hasUrlCredentials(url)) return url;
  const bare = redactUrls(url).replace(`://${MASK}@`, '://');
  return hasUrlCredentials(bare) ? bare.replace(/[?#].*/s, '') : bare;
}
