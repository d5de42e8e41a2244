/**
 * Secrets of services. `services.yml` names them, the zone store holds them encrypted, and containers read them as
 * files.
 */
import { z } from 'zod';
import { SERVICE_NAME } from '../../discovery/keys.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { patternSchema } from '../../zone/spec/fields.ts';
import { isCleanAbsolutePath } from '../../zone/spec/host-paths.ts';
import { SYSTEMD_UNIT_UID } from '../kubernetes/unit.ts';
import { LABEL_NAME } from '../../kubernetes-names.ts';

export const secretName = patternSchema(
  LABEL_NAME,
  'the name of a secret: letters, digits, ".", "_" and "-", e.g. "database-password"',
);

/** The version id of a secret. It is random, so that it reveals nothing about the secret's value. */
export const secretVersion = patternSchema(
  /^[0-9a-f]{12}$/,
  'a version as "zonewright secret list" prints it',
);

/** A secret file's permissions. They must be quoted, because YAML 1.1 and 1.2 read a leading zero differently. */
const mode = patternSchema(
  /^0[4-7][0-7]{2}$/,
  'octal permissions in quotes that let the owner read, e.g. "0440"',
);

const details = z.strictObject({
  name: secretName.meta({
    description: 'The name given to "zonewright secret set". Containers read the file /run/secrets/<name>.',
  }),
  path: z
    .string()
    .refine(isCleanAbsolutePath, { error: 'an absolute path in the container, e.g. "/etc/app/key.pem"' })
    .optional()
    .meta({ description: 'An additional absolute path at which to mount the file. Default: none.' }),
  mode: mode.default('0400').meta({
    description:
      'Octal permissions of the file, in quotes. Its owner is the user that the container runs as. Default: "0400".',
  }),
  version: secretVersion.optional().meta({
    description:
      'Pins the secret to a version from "zonewright secret list". Default: the latest version when the deployment is planned.',
  }),
});

export const serviceSecretSchema = z.union([
  secretName.transform((name) => details.parse({ name })),
  details,
]);
export type Secret = z.output<typeof details>;

/** The mount point of secrets in containers. */
export const SECRETS_MOUNT_PATH = '/run/secrets';
/** The directory of secrets on a node. It is in memory, so they are lost at power-off. */
export const NODE_SECRETS_DIR = '/run/zonewright/secrets';

/** The pod annotation that tells the node's agent which secrets to request. */
export const SECRETS_ANNOTATION = 'zonewright.dev/secrets';
export const secretsAnnotationSchema = z.object({
  service: z.string().regex(SERVICE_NAME),
  secrets: z.array(z.object({ name: secretName, version: secretVersion, mode })).min(1),
  /** The uids that the containers run as, or `SYSTEMD_UNIT_UID` for a systemd unit. */
  users: z.array(z.number().int().min(SYSTEMD_UNIT_UID)),
});
export type SecretsAnnotation = z.output<typeof secretsAnnotationSchema>;

/** A service's directory on a node. Other versions or permissions get another directory. */
export const secretsFolder = (service: string, secrets: SecretsAnnotation['secrets']): string =>
  `${NODE_SECRETS_DIR}/${service}/${sha256Hex(canonicalJson(secrets)).slice(0, 12)}`;

/** The id of the signing request with which a node asks for a service's secrets. The encrypted reply is bound to it. */
export const requestIdForServiceSecrets = (service: string): string => `${service}.secrets`;

/** The decrypted reply: the secret values that a service currently uses. */
export const secretValuesSchema = z.array(
  z.object({ name: z.string(), version: z.string(), value: z.string() }),
);
export type SecretValues = z.output<typeof secretValuesSchema>;

/** The path of a secret in containers. */
export const secretMountPath = ({ name, path = `${SECRETS_MOUNT_PATH}/${name}` }: Secret): string => path;

/** Formats a secret for display: `database-password, version 3f9a1c0b77de, in /run/secrets/database-password`. */
export const formatSecretMount = (one: Secret): string =>
  `${one.name}, version ${one.version}, in ${secretMountPath(one)}`;
