/** The ingress controller, which adds the routes of Kubernetes Ingresses to the routing table: `agents/ingress.ts`. */
import { z } from 'zod';
import { ingressControllerUser } from '../discovery/access.ts';
import { nodeJsAgentExecStartLine, type Agent, type AgentSettings } from './agent.ts';
import { SUPERVISED } from './supervision.ts';

export const INGRESS_CLASS = 'zonewright';
export const INGRESS_CONTROLLER = 'zonewright.dev/ingress-controller';
/** The Kubernetes group of the controllers' client certificates. */
export const INGRESS_GROUP = 'zonewright:ingress';
export const INGRESS_KUBECONFIG = '/etc/zonewright/ingress.kubeconfig';

const schema = z.strictObject({
  /** The classes that are served besides `INGRESS_CLASS`. */
  classes: z.array(z.string()),
  sharedHosts: z.array(z.string()),
  /** The domains in which the zone and its services have their names. */
  domains: z.array(z.string()),
  /** The DNS name of the borders. Absent if the zone has no public domain. */
  hostname: z.string().optional(),
  /** Set if the zone obtains certificates. */
  ordersCertificates: z.literal(true).optional(),
});
export type IngressSettings = z.output<typeof schema>;

export const INGRESS_SETTINGS: AgentSettings<typeof schema> = {
  key: 'ingress',
  schema,
  of: ({ ingress }) => ingress,
};

/**
 * Returns `{ ingress: true }` for a machine that runs the controller, or else `{}`, for its certificate settings.
 *
 * @param zone a zone spec or a machine configuration
 */
export const ingressSetting = (role: string, zone: object): { readonly ingress?: true } =>
  role === 'border' && 'ingress' in zone && zone.ingress ? { ingress: true } : {};

/** It can read Secrets, and so shares its user with no program that answers the internet. */
export const ingressAgent = {
  on: ['border'],
  program: 'agents/ingress.ts',
  onlyIfTold: true,
  settings: INGRESS_SETTINGS,
  user: { name: 'zonewright-ingress', description: 'Ingress controller' },
  certificates: {
    ingress: ({ instanceId }) => ({
      authority: 'kubernetes',
      commonName: `${INGRESS_GROUP}:${instanceId}`,
      organization: INGRESS_GROUP,
    }),
    'discovery-ingress': ({ instanceId }) => {
      const user = ingressControllerUser(instanceId);
      return { authority: 'discovery', commonName: user.name, user };
    },
  },
  unit: {
    description: 'Ingress controller',
    service: [
      'EnvironmentFile=/etc/zonewright/node.env',
      'Environment=NODE_OPTIONS=--max-old-space-size=256',
      nodeJsAgentExecStartLine('ingress'),
      ...SUPERVISED,
      'Restart=always',
      'RestartSec=1',
      'NoNewPrivileges=yes',
      'CapabilityBoundingSet=',
    ],
  },
} as const satisfies Agent;
