/** The border agent that orders ACME certificates for public DNS names: `agents/https.ts`. */
import { z } from 'zod';
import { type Agent, type AgentSettings, nodeJsAgentExecStartLine } from './agent.ts';

const settings = z.strictObject({
  contact: z.string(),
  /** The ACME directory URL. */
  directory: z.url(),
  hstsSeconds: z.number(),
  /** The public domain of services, if it is not the zone's. */
  domain: z.string().optional(),
  /** The ACME challenge type. Default: HTTP-01. */
  challenge: z.literal('dns').optional(),
  /** False in the temporary zone of a drill, whose router needs only the services CA. */
  orders: z.literal(false).optional(),
  /** CA certificate (PEM) for verifying the ACME server's HTTPS endpoint. */
  authority: z.string().optional(),
});
/** The `https` section of a border's `machine.json`. */
export const HTTPS_SETTINGS: AgentSettings<typeof settings> = {
  key: 'https',
  schema: settings,
  of: ({ https }) => https,
};

/**
 * The folder where the HTTPS agent writes files for HAProxy: certificates, keys, the certificate list and the services
 * CA.
 */
export const HTTPS_FOLDER = '/var/lib/zonewright-https';

export const httpsAgent = {
  on: ['border'],
  program: 'agents/https.ts',
  settings: HTTPS_SETTINGS,
  onlyIfTold: true,
  unit: {
    description: 'Certificates of public names',
    service: [
      "# Root without most of what it may: it has the role's credentials, which routers do not get, and gives them files.",
      'StateDirectory=zonewright-https',
      'CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER',
      'NoNewPrivileges=yes',
      'PrivateTmp=yes',
      'EnvironmentFile=-/etc/environment',
      'EnvironmentFile=/etc/zonewright/node.env',
      'Environment=NODE_OPTIONS=--max-old-space-size=96',
      nodeJsAgentExecStartLine('https'),
      'Restart=always',
      'RestartSec=5',
    ],
  },
} as const satisfies Agent;
