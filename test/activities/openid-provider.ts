/** A real OpenID provider that signs in every visitor as `person`, without a prompt. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import Provider, { type ClientMetadata, type Configuration } from 'oidc-provider';

export interface ProviderOptions {
  /** Listen address. Default: 127.0.0.1. */
  readonly host?: string;
  /** TLS key and certificate. Default: plain HTTP. */
  readonly tls?: { readonly key: string; readonly cert: string };
  /** Default: any free port. */
  readonly port?: number;
  readonly clients?: readonly ClientMetadata[];
  /** Puts the user's claims into ID tokens too, and not only into the userinfo response. */
  readonly claimsInIdToken?: boolean;
  readonly features?: Configuration['features'];
}

export class TestProvider {
  readonly issuer: string;
  readonly provider: Provider;
  readonly #server: Server | TlsServer;
  /** The email address of the user who is signed in. */
  person = 'alice@example.test';
  /** That user's `groups` claim. */
  groups: string | readonly string[] | undefined;

  private constructor(issuer: string, server: Server | TlsServer, options: ProviderOptions) {
    this.issuer = issuer;
    this.#server = server;
    this.provider = new Provider(issuer, {
      clients: [...(options.clients ?? [])],
      features: { devInteractions: { enabled: false }, ...options.features },
      cookies: { keys: ['for this test only'] },
      claims: { email: ['email', 'email_verified'], profile: ['preferred_username', 'groups'] },
      conformIdTokenClaims: options.claimsInIdToken !== true,
      findAccount: (_, sub) => ({
        accountId: sub,
        claims: () => ({
          sub,
          email: sub,
          email_verified: true,
          preferred_username: sub.split('@')[0],
          groups: this.groups,
        }),
      }),
      /** Grants every scope without a consent prompt. */
      async loadExistingGrant({ oidc }) {
        const { client, session } = oidc;
        const grant = new oidc.provider.Grant({
          ...(client && { clientId: client.clientId }),
          ...(session?.accountId && { accountId: session.accountId }),
        });
        grant.addOIDCScope('openid email profile');
        await grant.save();
        return grant;
      },
    });
    const handle = this.provider.callback();
    server.on('request', (request, response) => {
      if (!request.url?.startsWith('/interaction/')) return void handle(request, response);
      return void this.provider.interactionFinished(request, response, { login: { accountId: this.person } });
    });
  }

  static async start(options: ProviderOptions = {}): Promise<TestProvider> {
    const { tls, host = '127.0.0.1', port = 0 } = options;
    const server = tls === undefined ? createServer() : createTlsServer(tls);
    await once(server.listen(port, host), 'listening');
    const at = `${host}:${(server.address() as AddressInfo).port}`;
    return new TestProvider(`${tls === undefined ? 'http' : 'https'}://${at}`, server, options);
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    this.#server.close();
    await once(this.#server, 'close');
  }
}
