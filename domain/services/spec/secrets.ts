/** Secrets of services: `services.yml` names them, the zone store keeps them sealed, and containers see them as files. */
import { z } from 'zod';
import { SERVICE_NAME } from '../../discovery/keys.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { text } from '../../zone/spec/fields.ts';
import { isPath } from '../../zone/spec/host-paths.ts';
import { UNIT_USER } from '../kubernetes/unit.ts';

export const secretName = text(
  /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/,
  'the name of a secret: letters, digits, ".", "_" and "-", e.g. "database-password"',
);

/** By chance: it says nothing about the value. */
export const secretVersion = text(/^[0-9a-f]{12}$/, 'a version as "zonewright secret list" has it');

/** A number would be another one in YAML 1.1 and 1.2. */
const mode = text(/^0[4-7][0-7]{2}$/, 'permissions in quotes that let its owner read, e.g. "0440"');

const details = z.strictObject({
  name: secretName.meta({ description: 'As "zonewright secret set" was told; a file /run/secrets/<name>.' }),
  path: z
    .string()
    .refine(isPath, { error: 'an absolute path in the container, e.g. "/etc/app/key.pem"' })
    .optional()
    .meta({ description: 'A further place where containers see it.' }),
  mode: mode
    .default('0400')
    .meta({ description: 'Of the file, which is the user’s that the container runs as.' }),
  version: secretVersion
    .optional()
    .meta({ description: 'Which of its values. Left out, plans take the latest, and say which that is.' }),
});

export const secret = z.union([secretName.transform((name) => details.parse({ name })), details]);
export type Secret = z.output<typeof details>;

/** Where containers see them. */
export const SECRETS_TARGET = '/run/secrets';
/** Where a machine keeps those of its services: in memory, and gone when it is off. */
export const SECRETS = '/run/zonewright/secrets';

/** Annotation of instances, by which the agent of their node knows what they need. */
export const SECRETS_ANNOTATION = 'zonewright.dev/secrets';
export const wantedSecretsSchema = z.object({
  service: z.string().regex(SERVICE_NAME),
  secrets: z.array(z.object({ name: secretName, version: secretVersion, mode })).min(1),
  /** Users that containers run as, or the one that stands for a unit's. */
  users: z.array(z.number().int().min(UNIT_USER)),
});
export type WantedSecrets = z.output<typeof wantedSecretsSchema>;

/** On its machine. Instances with another value, or other permissions, have another folder. */
export const secretsFolder = (service: string, secrets: WantedSecrets['secrets']): string =>
  `${SECRETS}/${service}/${sha256Hex(canonicalJson(secrets)).slice(0, 12)}`;

/** What a machine asks for with a signing request, and what the answer is sealed as. */
export const secretsRequest = (service: string): string => `${service}.secrets`;

/** The answer, once it is opened: the values that a service has now. */
export const secretValuesSchema = z.array(
  z.object({ name: z.string(), version: z.string(), value: z.string() }),
);
export type SecretValues = z.output<typeof secretValuesSchema>;

/** Where containers find it. */
export const seenAt = ({ name, path = `${SECRETS_TARGET}/${name}` }: Secret): string => path;

/** `database-password, version 3f9a1c0b77de, in /run/secrets/database-password` */
export const secretText = (one: Secret): string => `${one.name}, version ${one.version}, in ${seenAt(one)}`;
