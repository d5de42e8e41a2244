import { z } from 'zod';
import { AGENTS } from './agents.ts';
import type { Agents, AgentSettings } from './machines/agent.ts';
import { apiServerSignInSchema } from './machines/api-server.ts';
import { SERVICES_AUTHORITY, type AuthorityId } from './pki/authorities.ts';
import { MACHINE_ROLES } from './pki/facts.ts';
import { rotationOrderSchema } from './pki/rotation.ts';
import { parseStoredDocument, parseStoredJsonText, declareStoredFormat } from './store/formats.ts';
import { taintSchema } from './machines/taints.ts';

/** Where user data puts the machine's configuration. */
export const MACHINE_CONFIG_PATH = '/etc/zonewright/machine.json';

/** Directories under /srv that can be backed by separate disks. */
export const DISK_DIRECTORIES = ['data', 'scratch'] as const;

/**
 * `machine.json`: the configuration of a machine and its zone, written by user data. It contains no secrets, which are
 * generated on the machine, and nothing that instance metadata provides, such as ids and addresses.
 */
const common = z.strictObject({
  /** The lowest format that has all of the machine's settings. An agent refuses a format that it does not know. */
  format: z.literal([1, 2, 3]).optional(),
  zone: z.string().min(1),
  environment: z.string().min(1),
  /** Domain of the zone. */
  domain: z.string().min(1),
  role: z.enum(MACHINE_ROLES),
  slot: z.number().int().min(0),
  region: z.string().min(1),
  /** The S3 bucket of the zone store. `storePrefix` is the key prefix in it: empty, or ending with a slash. */
  bucket: z.string().min(3),
  storePrefix: z
    .string()
    .regex(/^$|\/$/, 'an empty string, or a prefix that ends with a slash')
    .default(''),
  disks: z.array(z.enum(DISK_DIRECTORIES)).optional(),
  /** For a host outside EC2: the values that an instance would read from instance metadata. */
  host: z.strictObject({ id: z.string(), address: z.ipv4(), vpcCidrs: z.array(z.cidrv4()) }).optional(),
  cluster: z.strictObject({
    podCidr: z.cidrv4(),
    serviceCidr: z.cidrv4(),
    /** This node's pod CIDR. Only for worker nodes. */
    nodePodCidr: z.cidrv4().optional(),
    /** The zone's part of an existing VPC. Absent if the zone has the whole VPC. */
    zoneCidr: z.cidrv4().optional(),
    /** The reserved IP addresses of all directors in order, including directors that do not exist yet. */
    directors: z.array(z.ipv4()).min(1),
    /** The addresses of the borders, which are the zone's DNS servers. Earlier versions wrote none. */
    borders: z.array(z.ipv4()).default([]),
    /** The API server URL for this machine: `https://127.0.0.1:6443`, which is its own server or a local proxy. */
    apiEndpoint: z.url({ protocol: /^https$/, error: 'an https URL' }),
    etcd: z.strictObject({
      /** The value of etcd's `--initial-cluster`: `director-0=https://10.0.0.4:2380,…`. */
      initialCluster: z.string().min(1),
      /** `new` for the first members, `existing` for one that joins. */
      initialState: z.enum(['new', 'existing']).default('new'),
      token: z.string().min(1),
      /** If true, both etcd clusters store their data on a separate volume, attached after the instance starts. */
      ownVolume: z.boolean().optional(),
      /** The quota of both etcd clusters. Absent unless the zone file sets it. */
      quotaGib: z.number().int().min(1).optional(),
      /** For a restore: the checksum of the snapshot that the first member will find in its zone store prefix. */
      restore: z
        .strictObject({
          sha256: z.string().regex(/^[0-9a-f]{64}$/),
        })
        .optional(),
      /** Client URLs of all members. */
      endpoints: z.array(z.url()).min(1),
    }),
    /** The discovery etcd, a second cluster for machine and service registrations. It uses ports 2389 and 2390. */
    discovery: z.strictObject({
      initialCluster: z.string().min(1),
      initialState: z.enum(['new', 'existing']).default('new'),
      token: z.string().min(1),
      /** The client URLs at all reserved director addresses, including directors that do not exist yet. */
      endpoints: z.array(z.url()).min(1),
    }),
    /** The zone file's extra settings: `kubelet` on worker nodes, and `apiServer` on directors. */
    kubelet: z.record(z.string(), z.unknown()).optional(),
    apiServer: z.record(z.string(), z.unknown()).optional(),
    /** The taints of a worker node's pool. */
    taints: z.array(taintSchema).optional(),
    /** Set on the directors of a zone that encrypts its Secrets. They do not start without the key. */
    encryptSecrets: z.literal(true).optional(),
    /** Set on the directors and worker nodes of a hardened zone. */
    hardened: z.literal(true).optional(),
    /** Set on the directors of a zone with `signIn.apiServer`. */
    signIn: apiServerSignInSchema.optional(),
    /** Set on the directors of a zone with `ingress`. They grant the ingress controller its rights. */
    ingressController: z.literal(true).optional(),
    dnsIp: z.ipv4(),
    versions: z.record(z.string(), z.string()).default({}),
  }),
});

/** The common configuration plus one optional section for each agent that has settings. */
export const buildMachineConfigSchema = (agents: Agents) =>
  common.extend(
    Object.fromEntries(
      Object.values(agents).flatMap(({ settings }) =>
        settings === undefined ? [] : [[settings.key, settings.schema.optional()]],
      ),
    ) as Readonly<Record<never, z.ZodType>>,
  );
export const machineConfigSchema = buildMachineConfigSchema(AGENTS);
declareStoredFormat(machineConfigSchema, { newest: 3 });
export type MachineConfig = z.output<typeof machineConfigSchema>;
export type MachineConfigInput = z.input<typeof machineConfigSchema> & {
  /** When the machine powers itself off. It is for cloud-init, and not part of `machine.json`. */
  readonly expiresAt?: string | undefined;
};

/** Parses the contents of `machine.json`, which a newer release might have written. */
export const parseMachineConfig = (text: string): MachineConfig =>
  parseStoredJsonText(machineConfigSchema, text, MACHINE_CONFIG_PATH);

/** Whether the configuration has an agent's settings, that is, whether the zone file enables the feature. */
export const hasAgentSettings = (config: MachineConfig, { key }: Pick<AgentSettings, 'key'>): boolean =>
  Object.hasOwn(config, key);

/**
 * Reads an agent's settings from the machine's configuration.
 *
 * @throws {InvalidInput} if they are missing
 */
export const readAgentSettings = <S extends z.ZodType>(
  config: MachineConfig,
  { key, schema }: AgentSettings<S>,
) =>
  parseStoredDocument(
    schema,
    (config as Readonly<Record<string, unknown>>)[key],
    `"${key}" of ${MACHINE_CONFIG_PATH}`,
  );

/** The S3 metadata key under which a snapshot carries the revision bump for its restore. */
export const REVISION_BUMP_METADATA_KEY = 'bump-revision';

/** Name of an etcd member. */
export const etcdMemberName = (slot: number): string => `director-${slot}`;

/**
 * A machine's keys in the zone store. Its IAM policy allows only the prefix `${aws:userid}`, which is
 * `<role id>:<instance id>` for instance credentials.
 */
export function zoneStoreKeysOfMachine(userId: string, storePrefix = '') {
  const prefix = `${storePrefix}machines/${userId}/`;
  return {
    prefix,
    phase: `${prefix}phase.json`,
    log: `${prefix}log`,
    /** The snapshot that the first etcd member restores from. */
    snapshot: `${prefix}restore.db`,
    request: (profile: string) => `${prefix}csr/${profile}.pem`,
    certificates: `${prefix}certificates.json`,
    /** The secrets of a service on this machine, encrypted for this machine. */
    secrets: (service: string) => `${prefix}secrets/${service}.json`,
    serviceAccountPublicKey: `${prefix}service-account.pub`,
  } as const;
}

export const encryptedForMachineSchema = z.strictObject({
  /** AES key, wrapped by RSA-OAEP with SHA-256 for a key of the machine. */
  wrappedKey: z.base64(),
  nonce: z.base64(),
  authTag: z.base64(),
  ciphertext: z.base64(),
});
export type PayloadEncryptedForMachine = z.infer<typeof encryptedForMachineSchema>;

/**
 * The signer's response to a machine: its certificates by profile, and the CA certificates. It has no unencrypted keys.
 * Agents refuse unknown keys here, so a new key may go only to machines that ask for it.
 */
export const machineCertificatesSchema = z.strictObject({
  certificates: z.record(z.string(), z.string()),
  authorities: z.strictObject({
    kubernetes: z.string(),
    etcd: z.string(),
    'front-proxy': z.string(),
    discovery: z.string(),
    /** Both are present if `ssh` is. */
    'ssh-hosts': z.string().optional(),
    'ssh-people': z.string().optional(),
    /** Present if one of the certificates was issued by this CA. */
    [SERVICES_AUTHORITY]: z.string().optional(),
  } satisfies Record<AuthorityId, z.ZodType>),
  /**
   * For sshd, in OpenSSH format: the host certificate, and the public key of the CA that signs user certificates.
   * Absent if the machine has asked for no SSH certificate.
   */
  ssh: z.strictObject({ certificate: z.string(), people: z.string() }).optional(),
  /** For directors: the private key that signs service account tokens. */
  serviceAccountKey: encryptedForMachineSchema.optional(),
  /** For directors, while that key is rotated: the public keys that verify tokens, as concatenated PEM. */
  serviceAccountPublicKeys: z.string().optional(),
  /** The last order that a rotation gave the machine. */
  rotation: rotationOrderSchema.optional(),
  /** For directors, if that order rotates them: the keys that encrypt Secrets. */
  secretsKeys: encryptedForMachineSchema.optional(),
});
export type MachineCertificates = z.infer<typeof machineCertificatesSchema>;

const JOIN_PHASES = [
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
export const machineSoftwareSchema = z.object({
  release: z.string().regex(/^\d+\.\d+\.\d+[\w.+-]*$/),
  /** The names of the agents that the machine starts. */
  agents: z.array(z.string()),
  /** The activities of a border's Temporal worker. Stored reports can have them, and no code reads them. */
  activities: z.array(z.string()).optional(),
  /** The last rotation step whose keys the machine has loaded. */
  rotationStep: z.string().optional(),
});
export type MachineSoftware = z.infer<typeof machineSoftwareSchema>;

/** A joining machine's progress, in `phase.json`. The machine writes it itself, so it grants the machine nothing. */
export const joinPhaseReportSchema = z.object({
  phase: z.enum(JOIN_PHASES),
  since: z.iso.datetime(),
  bootId: z.string(),
  /** What the join is waiting for, or why it failed. Absent while it makes progress. */
  detail: z.string().optional(),
  /** When each phase of this boot began. */
  history: z.array(z.object({ phase: z.enum(JOIN_PHASES), at: z.iso.datetime() })),
  /** The release and agents that the machine runs. */
  software: machineSoftwareSchema.optional(),
});
export type JoinPhaseReport = z.infer<typeof joinPhaseReportSchema>;
