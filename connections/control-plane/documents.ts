/** Reads the control plane's documents in the bucket. */
import { ClientError } from '../errors.ts';
import { readDocument } from '../zone-store.ts';
import {
  CONTROL_PLANE_KEYS,
  installationSchema,
  machineReportSchema,
  serverSettingsSchema,
  settingsKey,
  type Deployment,
  type Installation,
  type MachineReport,
  type ServerSettings,
} from '../../domain/control-plane/installation.ts';
import { declareStoredFormat } from '../../domain/store/formats.ts';
import { readSealedDocument, type Bucket } from './sealed-objects.ts';

declareStoredFormat(serverSettingsSchema, { newest: 2 });

export const readInstallation = ({ aws, bucket }: Bucket): Promise<Installation | undefined> =>
  readDocument(
    aws,
    { bucket, key: CONTROL_PLANE_KEYS.installation },
    installationSchema,
    "the control plane's record",
  );

export const readReport = (store: Bucket): Promise<MachineReport | undefined> =>
  readSealedDocument(store, CONTROL_PLANE_KEYS.report, machineReportSchema);

export async function readSettings(
  store: Bucket,
  { settings: id }: Pick<Deployment, 'settings'>,
): Promise<ServerSettings> {
  const settings = await readSealedDocument(store, settingsKey(id), serverSettingsSchema);
  if (settings !== undefined) return settings;
  throw new ClientError(
    'failed',
    `Cannot find the control plane's settings at "${store.bucket}/${settingsKey(id)}"`,
    {
      expectation: "that object; restore it from the bucket's old versions",
    },
  );
}
