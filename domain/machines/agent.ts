import type { z } from 'zod';
import type { DiscoveryUser } from '../discovery/access.ts';
import type { AuthorityId } from '../pki/authorities.ts';
import type { MachineRole } from '../pki/facts.ts';

/**
 * An agent: a systemd service on a zone's machines. Its unit, certificates and settings are derived from this
 * description.
 */
export interface Agent {
  /** The machine roles on which the join agent starts this agent. `every boot` is for the join agent itself. */
  readonly on: readonly MachineRole[] | 'every boot';
  /** Set if the agent must start before etcd and Kubernetes, because they depend on it. */
  readonly first?: true;
  /** The agent's entry module. Absent if its program comes from a package in the image. */
  readonly program?: string;
  readonly unit: AgentUnit;
  /** The system user that the agent runs as and that owns its private keys. Default: root. */
  readonly user?: SystemUser;
  /** The certificates that the agent needs, keyed by certificate id. */
  readonly certificates?: Readonly<Record<string, (host: AgentMachine) => AgentCertificate>>;
  /** Set if the agent must be restarted when its certificates are renewed. Other agents reread them as needed. */
  readonly readsCertificatesOnce?: true;
  /** The agent's own section of `machine.json`. */
  readonly settings?: AgentSettings;
  /**
   * Set if the agent is optional: it starts only if the zone file enables it, which puts its settings in
   * `machine.json`.
   */
  readonly onlyIfTold?: true;
}

export type Agents = Readonly<Record<string, Agent>>;

export interface AgentMachine {
  readonly instanceId: string;
  readonly role: MachineRole;
  /** True for a worker node that runs a router. */
  readonly isRouting?: boolean | undefined;
}

export interface AgentUnit {
  /** The unit is called `zonewright-<name>.service`. Default: the agent's name. */
  readonly name?: string;
  readonly description: string;
  /** systemd `After=`, in addition to the network target. */
  readonly after?: readonly string[];
  /** systemd `Before=`. */
  readonly before?: readonly string[];
  /** systemd `Wants=`. */
  readonly wants?: readonly string[];
  readonly type?: 'exec' | 'notify';
  /** Lines of the `[Service]` section, except for `Type=` and `User=`. */
  readonly service: readonly string[];
}

export interface SystemUser {
  readonly name: string;
  /** The description for the user account. Absent if a package creates the user. */
  readonly description?: string;
}

/** A certificate of an agent. Its private key never leaves the machine. */
export interface AgentCertificate {
  readonly authority: AuthorityId;
  readonly commonName: string;
  readonly organization?: string;
  /** Set for a server certificate, whose DNS name is its common name. Default: a client certificate. */
  readonly serves?: true;
  /** Base name of the certificate and key files in `/etc/zonewright/pki`. Default: the certificate's id. */
  readonly file?: string;
  /** For a certificate of the discovery CA: the etcd user to create, with its permissions. Default: no user. */
  readonly user?: DiscoveryUser;
}

export interface AgentSettings<S extends z.ZodType = z.ZodType> {
  readonly key: string;
  readonly schema: S;
  /** Derives the agent's settings from the zone's. Returns `undefined` if the agent gets none. */
  readonly of: (zone: AgentZoneSettings) => z.input<S> | undefined;
}

/** The zone settings that agent settings are derived from. */
export interface AgentZoneSettings {
  readonly zone: string;
  readonly temporal: {
    readonly address: string;
    readonly namespace: string;
    readonly authority?: string | undefined;
  };
  readonly forwarding: { readonly allow: readonly string[]; readonly deny: readonly string[] };
  /** HTTPS and ACME settings. Absent if services are served over plain HTTP. */
  readonly https?:
    | {
        readonly contact: string;
        readonly directory: string;
        readonly hstsSeconds: number;
        readonly challenge?: 'dns' | undefined;
        readonly orders?: false | undefined;
        readonly domain?: string | undefined;
        readonly authority?: string | undefined;
      }
    | undefined;
  /** OpenID Connect settings. Absent if single sign-on is off. */
  readonly signIn?:
    | {
        readonly issuer: string;
        readonly clientId: string;
        readonly emailDomains: string[];
        readonly authority?: string | undefined;
      }
    | undefined;
  readonly monitoring?: boolean | undefined;
  readonly awsRoles?: boolean | undefined;
  /** True if the machine copies the API server's audit log to the zone store. */
  readonly auditLog?: boolean | undefined;
  /** Set if hosts outside EC2 are allowed to join the zone. */
  readonly hosts?: true;
  /** Alertmanager receivers. */
  readonly alerts?:
    readonly { readonly webhook: string; readonly severity?: string | undefined }[] | undefined;
  /** Set if worker nodes enforce NetworkPolicies. */
  readonly networkPolicy?: { readonly machineCidrs: string[] } | undefined;
  /** Set if the borders serve Ingresses. */
  readonly ingress?:
    { readonly classes: string[]; readonly sharedHosts: string[]; readonly domains: string[] } | undefined;
  /** Where routers (HAProxy) run: only on borders, or on every worker node too. */
  readonly router?: 'border' | 'every-node' | undefined;
}

/** The agents that can run on machines of a role, with their names. */
export const agentsForRole = (role: MachineRole, agents: Agents): readonly (readonly [string, Agent])[] =>
  Object.entries(agents).filter(([, { on }]) => on !== 'every boot' && on.includes(role));

/** The agents that run on a machine: those of its role, except optional ones that the zone has not enabled. */
export const enabledAgents = (
  config: { readonly role: MachineRole },
  agents: Agents,
): readonly (readonly [string, Agent])[] =>
  agentsForRole(config.role, agents).filter(
    ([, { onlyIfTold, settings }]) =>
      !onlyIfTold || (settings !== undefined && Object.hasOwn(config, settings.key)),
  );

/** Returns the full name of an agent's systemd unit. */
export const unitName = (agent: string, { unit }: Agent): string =>
  `zonewright-${unit.name ?? agent}.service`;

/** The agent sections of `machine.json` for a role. */
export const agentSettingsFor = (
  role: MachineRole,
  zone: AgentZoneSettings,
  agents: Agents,
): Readonly<Record<string, unknown>> =>
  Object.fromEntries(
    agentsForRole(role, agents).flatMap(([, { settings }]) => {
      const config = settings?.of(zone);
      return settings === undefined || config === undefined ? [] : [[settings.key, config]];
    }),
  );

/** Returns the users that a machine's agents need in the service discovery etcd, keyed by certificate id. */
export const discoveryEtcdUsersForMachine = (
  host: AgentMachine,
  agents: Agents,
): Readonly<Record<string, DiscoveryUser>> =>
  Object.fromEntries(
    agentsForRole(host.role, agents).flatMap(([, { certificates = {} }]) =>
      Object.entries(certificates).flatMap(([id, certificate]) => {
        const { user } = certificate(host);
        return user === undefined ? [] : [[id, user]];
      }),
    ),
  );

/** The `ExecStart=` line for an agent that is a Node.js program. */
export const nodeJsAgentExecStartLine = (agent: string): string =>
  `ExecStart=/usr/local/bin/node /usr/local/lib/zonewright/agents/${agent}.mjs`;
