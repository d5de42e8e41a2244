import { z } from 'zod';
import { AGENTS } from './agents.ts';
import type { Agents, AgentSettings } from './machines/agent.ts';
import { SERVICES_AUTHORITY, type AuthorityId } from './pki/authorities.ts';
import { ROLES } from './pki/facts.ts';
import { parseStored, readStored } from './store/formats.ts';

/** Where user data puts the machine's configuration. */
export const MACHINE_CONFIG_PATH = '/etc/zonewright/machine.json';

/** Folders of /srv that may have disks of their own. */
export const DISKS = ['data', 'scratch'] as const;

/**
 * What a machine is told about itself and its zone: `machine.json`, written by user data. It holds no secret; what is
 * secret is made on the machine. What the machine can ask EC2 for (ids, addresses) is not in it.
 */
const common = z.strictObject({
  zone: z.string().min(1),
  environment: z.string().min(1),
  /** Domain of the zone. */
  domain: z.string().min(1),
  role: z.enum(ROLES),
  slot: z.number().int().min(0),
  region: z.string().min(1),
  /** Zone store; `storePrefix` is empty or ends with a slash. */
  bucket: z.string().min(3),
  storePrefix: z
    .string()
    .regex(/^$|\/$/, 'nothing, or a prefix that ends with a slash')
    .default(''),
  disks: z.array(z.enum(DISKS)).optional(),
  /** Of a host that is not EC2: what an instance would ask for. */
  host: z.strictObject({ id: z.string(), address: z.ipv4(), vpcCidrs: z.array(z.cidrv4()) }).optional(),
  cluster: z.strictObject({
    podCidr: z.cidrv4(),
    serviceCidr: z.cidrv4(),
    /** This node's share of the pod range; workers have one. */
    nodePodCidr: z.cidrv4().optional(),
    /** Addresses of the director slots in their order, whether a director lives there or not. */
    directors: z.array(z.ipv4()).min(1),
    /** Addresses of the borders, which know the zone's names; none from earlier versions. */
    borders: z.array(z.ipv4()).default([]),
    /** Where this machine reaches the API: `https://127.0.0.1:6443`, its own server or its proxy. */
    apiEndpoint: z.url({ protocol: /^https$/, error: 'an https URL' }),
    etcd: z.strictObject({
      /** As etcd wants it: `director-0=https://10.0.0.4:2380,…`. */
      initialCluster: z.string().min(1),
      /** `new` for the first members, `existing` for one that joins. */
      initialState: z.enum(['new', 'existing']).default('new'),
      token: z.string().min(1),
      /** This one and that of discovery lie on a volume that outlives the machine, and is attached once it runs. */
      ownVolume: z.boolean().optional(),
      /** For a first member that begins with a snapshot: what it shall find in its own prefix. */
      restore: z
        .strictObject({
          sha256: z.string().regex(/^[0-9a-f]{64}$/),
        })
        .optional(),
      /** Client URLs of all members. */
      endpoints: z.array(z.url()).min(1),
    }),
    /** The etcd of presence and services, beside that of Kubernetes; ports 2389 and 2390. */
    discovery: z.strictObject({
      initialCluster: z.string().min(1),
      initialState: z.enum(['new', 'existing']).default('new'),
      token: z.string().min(1),
      /** Client URLs of all slots, whether a director lives there or not. */
      endpoints: z.array(z.url()).min(1),
    }),
    dnsIp: z.ipv4(),
    versions: z.record(z.string(), z.string()).default({}),
  }),
});

/** With what single agents are told, each under a key of its own. */
export const machineConfigSchemaOf = (agents: Agents) =>
  common.extend(
    Object.fromEntries(
      Object.values(agents).flatMap(({ settings }) =>
        settings === undefined ? [] : [[settings.key, settings.schema.optional()]],
      ),
    ) as Readonly<Record<never, z.ZodType>>,
  );
export const machineConfigSchema = machineConfigSchemaOf(AGENTS);
export type MachineConfig = z.output<typeof machineConfigSchema>;
export type MachineConfigInput = z.input<typeof machineConfigSchema>;

/** @param text of the file `MACHINE_CONFIG_PATH`, which a newer release may have written */
export const parseMachineConfig = (text: string): MachineConfig =>
  readStored(machineConfigSchema, text, MACHINE_CONFIG_PATH);

/** Whether the zone's file has asked for what this is about. */
export const isTold = (config: MachineConfig, { key }: Pick<AgentSettings, 'key'>): boolean =>
  Object.hasOwn(config, key);

/** What this machine's configuration says to one of its agents. @throws {InvalidInput} when that is nothing */
export const settingsIn = <S extends z.ZodType>(config: MachineConfig, { key, schema }: AgentSettings<S>) =>
  parseStored(
    schema,
    (config as Readonly<Record<string, unknown>>)[key],
    `"${key}" of ${MACHINE_CONFIG_PATH}`,
  );

/** Metadata of the snapshot that a member begins with: what is added to all revisions. */
export const BUMP_METADATA = 'bump-revision';

/** Name of an etcd member. */
export const memberName = (slot: number): string => `director-${slot}`;

/**
 * Keys of a machine in the zone store. Its prefix is what its role's policy opens to it: `${aws:userid}`, which is
 * `<role id>:<instance id>` for the credentials of an instance.
 */
export function machineKeys(userId: string, storePrefix = '') {
  const prefix = `${storePrefix}machines/${userId}/`;
  return {
    prefix,
    phase: `${prefix}phase.json`,
    log: `${prefix}log`,
    /** Snapshot that a first etcd member begins with. */
    snapshot: `${prefix}restore.db`,
    request: (profile: string) => `${prefix}csr/${profile}.pem`,
    certificates: `${prefix}certificates.json`,
    /** Secrets of a service that runs there, sealed for this machine. */
    secrets: (service: string) => `${prefix}secrets/${service}.json`,
    serviceAccountPublicKey: `${prefix}service-account.pub`,
  } as const;
}

export const sealedForMachineSchema = z.strictObject({
  /** AES key, wrapped by RSA-OAEP with SHA-256 for a key of the machine. */
  wrappedKey: z.base64(),
  nonce: z.base64(),
  authTag: z.base64(),
  ciphertext: z.base64(),
});
export type SealedForMachine = z.infer<typeof sealedForMachineSchema>;

/**
 * What is put back for a machine: its certificates by profile, and those of the authorities. No open keys.
 * Agents of 0.1.0 and 0.2.0 refuse unknown keys here, `format` included, so a new key may go only to machines that ask for it.
 */
export const machineCertificatesSchema = z.strictObject({
  certificates: z.record(z.string(), z.string()),
  authorities: z.strictObject({
    kubernetes: z.string(),
    etcd: z.string(),
    'front-proxy': z.string(),
    discovery: z.string(),
    /** Both come with `ssh`. */
    'ssh-hosts': z.string().optional(),
    'ssh-people': z.string().optional(),
    /** With certificates of it. */
    [SERVICES_AUTHORITY]: z.string().optional(),
  } satisfies Record<AuthorityId, z.ZodType>),
  /**
   * What sshd needs beside the machine's own certificate, as lines of OpenSSH: that certificate in its form, and who signs people's.
   * Absent for machines of 0.1.0, which ask for no SSH certificate.
   */
  ssh: z.strictObject({ certificate: z.string(), people: z.string() }).optional(),
  /** For directors: the private key that signs service account tokens. */
  serviceAccountKey: sealedForMachineSchema.optional(),
});
export type MachineCertificates = z.infer<typeof machineCertificatesSchema>;

export const JOIN_PHASES = [
  'metadata',
  'hostname',
  'keys',
  'requests',
  'certificates',
  'configuration',
  'restore',
  'units',
  'health',
  'ready',
] as const;
export type JoinPhase = (typeof JOIN_PHASES)[number];

/** What a machine runs, as its join agent reports it. */
export const softwareSchema = z.object({
  release: z.string().regex(/^\d+\.\d+\.\d+[\w.+-]*$/),
  /** The agents that it starts. */
  agents: z.array(z.string()),
  /** On a border: the activities that its Temporal worker serves. */
  activities: z.array(z.string()).optional(),
});
export type Software = z.infer<typeof softwareSchema>;

/** What a joining machine reports in `phase.json`. Evidence for people, never a gate: the machine writes it itself. */
export const phaseReportSchema = z.object({
  phase: z.enum(JOIN_PHASES),
  since: z.iso.datetime(),
  bootId: z.string(),
  /** What it waits for or why it failed; absent while it works. */
  detail: z.string().optional(),
  /** When each phase of this boot began. */
  history: z.array(z.object({ phase: z.enum(JOIN_PHASES), at: z.iso.datetime() })),
  /** Machines of 0.1.0 and 0.2.0 do not report it. */
  software: softwareSchema.optional(),
});
export type PhaseReport = z.infer<typeof phaseReportSchema>;
