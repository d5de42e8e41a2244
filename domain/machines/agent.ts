import type { z } from 'zod';
import type { DiscoveryUser } from '../discovery/access.ts';
import type { AuthorityId } from '../pki/authorities.ts';
import type { MachineRole } from '../pki/facts.ts';

/** All that a zone needs to know of an agent; what is made of it takes the table as an argument. */
export interface Agent {
  /** Machines whose join starts it; the join itself is started by every boot. */
  readonly on: readonly MachineRole[] | 'every boot';
  /** Started before etcd and Kubernetes, which need it. */
  readonly first?: true;
  /** Module that its program begins in; absent where the program is of a package of the image. */
  readonly program?: string;
  readonly unit: AgentUnit;
  /** The system user that it runs as and that owns its keys; root without it. */
  readonly user?: SystemUser;
  /** Who it is towards the servers of the zone, by the id of the certificate that says so. */
  readonly certificates?: Readonly<Record<string, (host: AgentHost) => AgentCertificate>>;
  /** Restarted when its certificates are renewed; without it the program reads them whenever it needs them. */
  readonly readsCertificatesOnce?: true;
  /** What it is told in `machine.json`, which the machine's other agents have no use for. */
  readonly settings?: AgentSettings;
  /** Started only where `machine.json` has these settings: a zone's file switches it on. */
  readonly onlyIfTold?: true;
}

export type Agents = Readonly<Record<string, Agent>>;

export interface AgentHost {
  readonly instanceId: string;
  readonly role: MachineRole;
  /** A worker with a router of its own. */
  readonly isRouting?: boolean | undefined;
}

export interface AgentUnit {
  /** `zonewright-<name>.service`; the agent's name without it. */
  readonly name?: string;
  readonly description: string;
  /** Units beside the network's that must have been started before. */
  readonly after?: readonly string[];
  /** Those of them that are started with it. */
  readonly wants?: readonly string[];
  readonly type?: 'exec' | 'notify';
  /** Lines of its section `[Service]`, but for type and user. */
  readonly service: readonly string[];
}

export interface SystemUser {
  readonly name: string;
  /** What it is for; absent where a package makes the user. */
  readonly description?: string;
}

/** The key is the agent's own and never leaves the machine. */
export interface AgentCertificate {
  readonly authority: AuthorityId;
  readonly commonName: string;
  readonly organization?: string;
  /** Of a server that is called by its common name; of a client without it. */
  readonly serves?: true;
  /** Name of its files in `/etc/zonewright/pki`; its id without it. */
  readonly file?: string;
  /** Where the authority is that of discovery: what this user of its etcd may do. Without it nobody is made. */
  readonly user?: DiscoveryUser;
}

export interface AgentSettings<S extends z.ZodType = z.ZodType> {
  readonly key: string;
  readonly schema: S;
  /** Nothing where it is not told. */
  readonly of: (zone: AgentZone) => z.input<S> | undefined;
}

/** What a plan knows that agents may have to be told. */
export interface AgentZone {
  readonly zone: string;
  readonly temporal: {
    readonly address: string;
    readonly namespace: string;
    readonly authority?: string | undefined;
  };
  readonly forwarding: { readonly allow: readonly string[]; readonly deny: readonly string[] };
  /** Absent where public names are served in clear. */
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
  /** Absent where nobody can sign in. */
  readonly signIn?:
    | {
        readonly issuer: string;
        readonly clientId: string;
        readonly emailDomains: string[];
        readonly authority?: string | undefined;
      }
    | undefined;
  readonly monitoring?: boolean | undefined;
  /** Hosts that are not EC2 may join. */
  readonly hosts?: true;
  /** Who is told of alerts. */
  readonly alerts?:
    readonly { readonly webhook: string; readonly severity?: string | undefined }[] | undefined;
  /** Where routers run. */
  readonly router?: 'border' | 'every-node' | undefined;
}

/** The agents that the join of such a machine starts, by name. */
export const agentsOn = (role: MachineRole, agents: Agents): readonly (readonly [string, Agent])[] =>
  Object.entries(agents).filter(([, { on }]) => on !== 'every boot' && on.includes(role));

/** Those of them that run on a machine of which this is known: without what its zone has not asked for. */
export const agentsOf = (
  told: { readonly role: MachineRole },
  agents: Agents,
): readonly (readonly [string, Agent])[] =>
  agentsOn(told.role, agents).filter(
    ([, { onlyIfTold, settings }]) =>
      !onlyIfTold || (settings !== undefined && Object.hasOwn(told, settings.key)),
  );

/** Full name of an agent's unit. */
export const unitName = (agent: string, { unit }: Agent): string =>
  `zonewright-${unit.name ?? agent}.service`;

/** What `machine.json` says to single agents of a machine. */
export const settingsOf = (
  role: MachineRole,
  zone: AgentZone,
  agents: Agents,
): Readonly<Record<string, unknown>> =>
  Object.fromEntries(
    agentsOn(role, agents).flatMap(([, { settings }]) => {
      const told = settings?.of(zone);
      return settings === undefined || told === undefined ? [] : [[settings.key, told]];
    }),
  );

/** The users of the discovery etcd that a machine's agents are, by the certificates that say so. */
export const discoveryUsers = (host: AgentHost, agents: Agents): Readonly<Record<string, DiscoveryUser>> =>
  Object.fromEntries(
    agentsOn(host.role, agents).flatMap(([, { certificates = {} }]) =>
      Object.entries(certificates).flatMap(([id, certificate]) => {
        const { user } = certificate(host);
        return user === undefined ? [] : [[id, user]];
      }),
    ),
  );

/** How the unit of an agent runs its program, which is Node's. */
export const node = (agent: string): string =>
  `ExecStart=/usr/local/bin/node /usr/local/lib/zonewright/agents/${agent}.mjs`;
