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
} as const;

/** Begins the keys of the copies of every embedded Temporal. */
export const DATABASE_COPIES_PREFIX = `${MACHINE_OUTPUT_FOLDER}temporal`;

/** The copy of an embedded Temporal's database, and of its program if the image has another. */
export function databaseKeys(temporalId: string): { readonly database: string; readonly program: string } {
  const stem = DATABASE_COPIES_PREFIX + (temporalId && `-${temporalId}`);
  return { database: `${stem}.db.sealed`, program: `${stem}.program.sealed` };
}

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
  /** Set from the start of a move to another Temporal until the zones are adopted, whichever Temporal then serves. */
  moving: z.literal(true).optional(),
  /** The ids of the AWS resources, by step. */
  resources: z.record(z.string(), z.string()),
  /** The Elastic IP address. */
  address: z.string().optional(),
});
export type Installation = z.output<typeof installationSchema>;

/** The Temporal to which the control plane has moved. */
const movedTemporalSchema = z.object({
  /** Changes with each move, but not with new credentials. */
  id: z.string(),
  /** `temporal` as in a context, with the texts of the files that it names. Absent for an embedded Temporal. */
  external: z
    .object({ settings: z.record(z.string(), z.unknown()), files: z.record(z.string(), z.string()) })
    .optional(),
  /** Borders and users may still send these names. */
  formerNamespaces: z.array(z.string()),
  /** Whether the move may leave a Temporal that does not work. */
  abandonsFormer: z.boolean(),
});
export type MovedTemporal = z.output<typeof movedTemporalSchema>;

export const serverSettingsSchema = z.object({
  /** 2 with `temporal`, because an older release would start the first embedded Temporal instead. */
  format: z.literal([1, 2]),
  /** The context, without the keys that differ between computers. */
  context: z.record(z.string(), z.unknown()),
  /** The namespace of an embedded Temporal. */
  namespace: z.string(),
  temporal: movedTemporalSchema.optional(),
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

/** Empty for the embedded Temporal with which the control plane was installed. */
export const temporalIdOf = ({ temporal }: ServerSettings): string => temporal?.id ?? '';

/** Undefined for an embedded Temporal. */
export const externalTemporalOf = ({ temporal }: ServerSettings): ContextFile['temporal'] | undefined =>
  temporal?.external?.settings as ContextFile['temporal'] | undefined;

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
  temporal: z
    .object({ address: z.string().nullable(), namespace: z.string(), version: z.string().nullable() })
    .optional(),
  /** How often `serve` and its processes have exited since they were started with these settings, or a move has failed. */
  restarts: z.number(),
  databaseCopiedAt: z.string().optional(),
  log: z.array(z.string()),
});
export type MachineReport = z.output<typeof machineReportSchema>;

/** The namespace of the temporary Temporal that installs a control plane. */
export const INSTALLER_NAMESPACE = 'zonewright-installer';
