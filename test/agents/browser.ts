/** A minimal browser that handles redirects and cookies, for the sign-in tests. */
import type { IncomingHttpHeaders } from 'node:http';
import { request } from 'node:https';
import { isIP } from 'node:net';

export interface Page {
  readonly url: URL;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface BrowserOptions {
  /** Resolves a URL to the address to connect to. */
  readonly find: (url: URL) => Endpoint | Promise<Endpoint>;
  /** Trusted CA certificates. */
  readonly ca: readonly string[];
}

export class Browser {
  readonly #options: BrowserOptions;
  /** Cookies by host. A cookie is sent only to the host that set it. */
  readonly #cookies = new Map<string, Map<string, string>>();

  constructor(options: BrowserOptions) {
    this.#options = options;
  }

  /** Sends one request without following redirects. */
  async request(address: string, headers: Readonly<Record<string, string>> = {}): Promise<Page> {
    const url = new URL(address);
    const own = { host: url.host, cookie: this.cookies(url.host), ...headers };
    const to = { ...(await this.#options.find(url)), path: url.pathname + url.search, headers: own };
    const page = await new Promise<Page>((resolve, reject) => {
      const servername = isIP(url.hostname) === 0 ? url.hostname : '';
      const tlsOptions = { ca: [...this.#options.ca], servername, agent: false };
      const outgoing = request({ ...to, ...tlsOptions }, (response) => {
        let text = '';
        response.on('data', (part: Buffer) => (text += part.toString()));
        response.on('end', () =>
          resolve({ url, status: response.statusCode ?? 0, headers: response.headers, text }),
        );
      });
      outgoing.on('error', reject);
      outgoing.end();
    });
    for (const cookie of page.headers['set-cookie'] ?? []) this.#keep(url.host, cookie);
    return page;
  }

  /** Follows redirects and returns the final page. */
  async open(address: string): Promise<Page> {
    let page = await this.request(address);
    for (let left = 12; page.headers.location !== undefined; left -= 1) {
      if (left === 0) throw new Error(`too many redirects from ${address}`);
      page = await this.request(new URL(page.headers.location, page.url).href);
    }
    return page;
  }

  cookies(host: string): string {
    return [...(this.#cookies.get(host) ?? [])].map(([name, value]) => `${name}=${value}`).join('; ');
  }

  #keep(host: string, cookie: string): void {
    const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(cookie) ?? [];
    const all = this.#cookies.get(host) ?? new Map<string, string>();
    this.#cookies.set(host, all);
    if (value === '') all.delete(name);
    else all.set(name, value);
  }
}
