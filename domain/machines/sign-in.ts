/** The sign-in agent on a border: oauth2-proxy. The router sends it requests, and it passes authenticated ones back. */
import { z } from 'zod';
import type { Agent, AgentSettings } from './agent.ts';

const settings = z.strictObject({
  issuer: z.string(),
  clientId: z.string(),
  emailDomains: z.array(z.string()),
  /** CA certificate (PEM) for verifying the provider's HTTPS endpoint. */
  authority: z.string().optional(),
});
/** The `signIn` section of a border's `machine.json`. */
export const SIGN_IN_SETTINGS: AgentSettings<typeof settings> = {
  key: 'signIn',
  schema: settings,
  of: ({ signIn }) => signIn,
};
export type SignInSettings = z.output<typeof settings>;

/** The id under which a border requests the OAuth client secret. */
export const SIGN_IN_SECRET_ID = 'sign-in';
const USER = 'zonewright-sign-in';
const CONFIG = '/etc/zonewright/sign-in.cfg';

/** The proxy's files and sockets on a border. Tests use other paths. */
export const SIGN_IN_FILES = {
  /** User and group of the proxy. Only this user may pass authenticated requests to the router. */
  user: USER,
  config: CONFIG,
  authority: '/etc/zonewright/sign-in.pem',
  /** The path of the OAuth client secret. It is on a tmpfs, and readable only by the proxy. */
  clientSecret: '/run/zonewright/sign-in/client',
  cookieSecret: '/run/zonewright/sign-in/cookies',
  /** The proxy listens on `proxy`, and the router listens on `router` for authenticated requests. */
  proxy: '/run/zonewright-sign-in/proxy.sock',
  router: '/run/zonewright-haproxy/signed-in.sock',
} as const;
export type SignInFiles = Readonly<Record<keyof typeof SIGN_IN_FILES, string>>;

export const signInAgent = {
  on: ['border'],
  onlyIfTold: true,
  user: { name: USER, description: 'Signs people in' },
  settings: SIGN_IN_SETTINGS,
  unit: {
    description: 'Signs people in, for services that want it',
    type: 'exec',
    service: [
      `RuntimeDirectory=${USER}`,
      'RuntimeDirectoryMode=0750',
      '# It ends while there is no secret or no provider, and a border is well all the same.',
      `ExecStart=/bin/sh -c 'while :; do rm -f ${SIGN_IN_FILES.proxy}; /usr/local/bin/oauth2-proxy --config=${CONFIG}; sleep 5; done'`,
      'Restart=always',
      'RestartSec=1',
      'TimeoutStopSec=10',
      'NoNewPrivileges=yes',
      'CapabilityBoundingSet=',
    ],
  },
} as const satisfies Agent;
