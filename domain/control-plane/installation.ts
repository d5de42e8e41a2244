/** What the bucket holds about an installed control plane. Every command continues from here, on any computer. */
import { z } from 'zod';
import type { ContextFile } from '../context.ts';

export const CONTROL_PLANE_FOLDER = 'control-plane/';
/** The only folder to which the control plane's machine writes. */
export const MACHINE_OUTPUT_FOLDER = `${CONTROL_PLANE_FOLDER}machine/`;

export const CONTROL_PLANE_KEYS = {
  installation: `${CONTROL_PLANE_FOLDER}installation.json`,
  lock: `${CONTROL_PLANE_FOLDER}lock.json`,
  report: `${MACHINE_OUTPUT_FOLDER}report.sealed`,
  database: `${MACHINE_OUTPUT_FOLDER}temporal.db.sealed`,
} as const;

export const settingsKey = (id: string): string => `${CONTROL_PLANE_FOLDER}settings/${id}.sealed`;

/** In the KMS encryption context of each sealed object. The machine's role can decrypt nothing else. */
export const CONTROL_PLANE_KMS_PURPOSE = 'zonewright-control-plane';

/** Begins the id of an installation, which its resources carry in place of an operation's id. */
export const INSTALLATION_ID_PREFIX = 'control-plane.';

const deploymentSchema = z.object({
  release: z.string(),
  imageId: z.string(),
  instanceType: z.string(),
  /** The id of the stored settings. They never change, so an earlier deployment can always be started again. */
  settings: z.string(),
});
export type Deployment = z.output<typeof deploymentSchema>;

export const installationSchema = z.object({
  format: z.literal(1),
  id: z.string(),
  environment: z.string(),
  /** The command that has begun a change and not finished it. */
  unfinished: z.enum(['up', 'update', 'upgrade', 'down']).optional(),
  /** What the machine is to run. */
  wanted: deploymentSchema,
  /** What a failed or interrupted change goes back to. */
  lastHealthy: deploymentSchema.optional(),
  availabilityZone: z.string(),
  instanceProfile: z.string(),
  /** Each number is increased before a new instance or data volume is created, so no request is mistaken for a retry. */
  machineNumber: z.number(),
  volumeNumber: z.number(),
  /** The number of the last volume whose Temporal was known to have the state of all zones. */
  adoptedVolume: z.number().optional(),
  /** The ids of the AWS resources, by step. */
  resources: z.record(z.string(), z.string()),
  /** The Elastic IP address. */
  address: z.string().optional(),
});
export type Installation = z.output<typeof installationSchema>;

export const serverSettingsSchema = z.object({
  format: z.literal(1),
  /** The context, without the keys that differ between computers. */
  context: z.record(z.string(), z.unknown()),
  namespace: z.string(),
  ca: z.object({ certificatePem: z.string(), keyPem: z.string() }),
  /** The texts of the files that the context names, and of those from `--files`, by their names on the machine. */
  contextFiles: z.record(z.string(), z.string()),
  files: z.record(z.string(), z.string()),
  /** Set if the machine runs the Slack bot. `policy` is the content of its policy file. */
  slack: z
    .object({ botToken: z.string(), appToken: z.string(), policy: z.record(z.string(), z.unknown()) })
    .optional(),
});
export type ServerSettings = z.output<typeof serverSettingsSchema>;

export type SharedContext = Omit<ContextFile, 'temporal' | 'zoneProxy'>;

export const sharedContextOf = ({ context }: ServerSettings): SharedContext => context as SharedContext;

/** The machine writes its report whenever its health changes, and at least this often. */
export const REPORT_INTERVAL_MS = 60_000;

export const machineReportSchema = z.object({
  format: z.literal(1),
  at: z.string(),
  machineNumber: z.number(),
  settings: z.string(),
  /** Empty if the control plane is healthy. */
  problems: z.array(z.string()),
  warnings: z.array(z.string()).optional(),
  overdueBackups: z.array(z.string()).optional(),
  usage: z
    .object({ memoryPercent: z.number(), rootVolumePercent: z.number(), dataVolumePercent: z.number() })
    .optional(),
  /** How often `serve` and its processes have exited since they were started with these settings. */
  restarts: z.number(),
  databaseCopiedAt: z.string().optional(),
  log: z.array(z.string()),
});
export type MachineReport = z.output<typeof machineReportSchema>;

/** The namespace of the temporary Temporal that installs a control plane. */
export const INSTALLER_NAMESPACE = 'zonewright-installer';
