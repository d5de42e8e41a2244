import { unescape } from 'node:querystring';

export interface AuthorizedRequest {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Moves a URL's user and password into an Authorization header, as curl does. `fetch` rejects a URL with credentials
 * and would quote them in its error.
 */
export function withBasicAuth(written: string): AuthorizedRequest {
  const url = new URL(written);
  if (url.username === '' && url.password === '') return { url: written, headers: {} };
  const pair = Buffer.from(`${unescape(url.username)}:${unescape(url.password)}`).toString('base64');
  url.username = '';
  url.password = '';
  return { url: url.href, headers: { authorization: `Basic ${pair}` } };
}
