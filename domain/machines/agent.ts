import type { z } from 'zod';
import type { DiscoveryUser } from '../discovery/access.ts';
import type { AuthorityId } from '../pki/authorities.ts';
import type { MachineRole } from '../pki/facts.ts';

/** Describes a systemd service on a zone's machines. Units, certificates and settings are derived from a table of these. */
export interface Agent {
  /** The roles on which the join agent starts it. The join agent itself starts on every boot. */
  readonly on: readonly MachineRole[] | 'every boot';
  /** Started before etcd and Kubernetes, which need it. */
  readonly first?: true;
  /** Its entry module. Absent if the program comes from a package in the image. */
  readonly program?: string;
  readonly unit: AgentUnit;
  /** The system user that it runs as and that owns its keys. Default: root. */
  readonly user?: SystemUser;
  /** Its certificates, by id. */
  readonly certificates?: Readonly<Record<string, (host: AgentHost) => AgentCertificate>>;
  /** It must be restarted when its certificates are renewed. By default an agent rereads them as needed. */
  readonly readsCertificatesOnce?: true;
  /** Its own section of `machine.json`. */
  readonly settings?: AgentSettings;
  /** It starts only if `machine.json` has its settings, that is, if the zone file enables it. */
  readonly onlyIfTold?: true;
}

export type Agents = Readonly<Record<string, Agent>>;

export interface AgentHost {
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
  /** systemd `Wants=`. */
  readonly wants?: readonly string[];
  readonly type?: 'exec' | 'notify';
  /** Lines of the `[Service]` section, except for `Type=` and `User=`. */
  readonly service: readonly string[];
}

export interface SystemUser {
  readonly name: string;
  /** Absent if a package creates the user. */
  readonly description?: string;
}

/** A certificate of an agent. Its private key never leaves the machine. */
export interface AgentCertificate {
  readonly authority: AuthorityId;
  readonly commonName: string;
  readonly organization?: string;
  /** Makes it a server certificate for its common name. Default: a client certificate. */
  readonly serves?: true;
  /** Base name of its files in `/etc/zonewright/pki`. Default: the certificate's id. */
  readonly file?: string;
  /** For a certificate of the discovery CA: the etcd user to create, with its permissions. Default: no user. */
  readonly user?: DiscoveryUser;
}

export interface AgentSettings<S extends z.ZodType = z.ZodType> {
  readonly key: string;
  readonly schema: S;
  /** Derives the settings from the zone. Returns `undefined` if the agent gets none. */
  readonly of: (zone: AgentZone) => z.input<S> | undefined;
}

/** The zone settings that agent settings are derived from. */
export interface AgentZone {
  readonly zone: string;
  readonly temporal: {
    readonly address: string;
    readonly namespace: string;
    readonly authority?: string | undefined;
  };
  readonly forwarding: { readonly allow: readonly string[]; readonly deny: readonly string[] };
  /** Absent if public names are served over plain HTTP. */
  readonly https?:
    | {
        readonly contact: string;
        readonly directory: string;
        readonly hstsSeconds: number;
        readonly challenge?: 'dns' | undefined;
        readonly domain?: string | undefined;
        readonly authority?: string | undefined;
      }
    | undefined;
  /** Absent if single sign-on is off. */
  readonly signIn?:
    | {
        readonly issuer: string;
        readonly clientId: string;
        readonly emailDomains: string[];
        readonly authority?: string | undefined;
      }
    | undefined;
  readonly monitoring?: boolean | undefined;
  /** Hosts outside EC2 may join. */
  readonly hosts?: true;
  /** Alertmanager receivers. */
  readonly alerts?:
    readonly { readonly webhook: string; readonly severity?: string | undefined }[] | undefined;
  /** Where routers run. */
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

/** Full name of an agent's unit. */
export const unitName = (agent: string, { unit }: Agent): string =>
  `zonewright-${unit.name ?? agent}.service`;

/** The agent sections of `machine.json` for a role. */
export const agentSettingsFor = (
  role: MachineRole,
  zone: AgentZone,
  agents: Agents,
): Readonly<Record<string, unknown>> =>
  Object.fromEntries(
    agentsForRole(role, agents).flatMap(([, { settings }]) => {
      const config = settings?.of(zone);
      return settings === undefined || config === undefined ? [] : [[settings.key, config]];
    }),
  );

/** The discovery etcd users of a machine's agents, by certificate id. */
export const discoveryUsers = (host: AgentHost, agents: Agents): Readonly<Record<string, DiscoveryUser>> =>
  Object.fromEntries(
    agentsForRole(host.role, agents).flatMap(([, { certificates = {} }]) =>
      Object.entries(certificates).flatMap(([id, certificate]) => {
        const { user } = certificate(host);
        return user === undefined ? [] : [[id, user]];
      }),
    ),
  );

/** The `ExecStart=` line for an agent that is a Node.js program. */
export const nodeExecStart = (agent: string): string =>
  `ExecStart=/usr/local/bin/node /usr/local/lib/zonewright/agents/${agent}.mjs`;
