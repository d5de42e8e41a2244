/** Delivers secrets from the zone store to the machines that need them. */
import { ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import {
  requestIdForServiceSecrets,
  type Secret,
  type SecretValues,
} from '../../domain/services/spec/secrets.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { putObject, readObject } from '../cloud/store/objects.ts';
import { machineStoreKeys } from './machine-document.ts';
import {
  readOAuth2ClientSecret,
  registerOAuth2Clients,
  type ServiceOAuth2Clients,
} from './oauth2-clients.ts';
import { encryptForMachine } from './seal-for-machine.ts';
import { readStoredSecret } from './stored-secrets.ts';

type Store = Pick<WorkerAwsClients, 's3' | 'kms'>;
type Plan = PlanOf<'machine-certificates'>;

/** A group of secrets that a machine may request. */
export interface SecretGroup {
  /** Name of the service or other consumer on the machine. */
  readonly id: string;
  readonly secrets: readonly Secret[];
  /** The service's OAuth 2.0 clients. Their ids and client secrets are included in `secrets`. */
  readonly clients?: ServiceOAuth2Clients;
}

/**
 * Delivers the secrets that a machine has requested, encrypted with the public key of each request.
 *
 * @throws the first error, after all other groups have been delivered
 */
export async function deliverSecrets(
  clients: Store,
  plan: Plan,
  all: readonly SecretGroup[],
  signal: AbortSignal,
): Promise<void> {
  const results = await Promise.allSettled(all.map((one) => deliverGroup(clients, plan, one, signal)));
  for (const one of results) if (one.status === 'rejected') throw one.reason as Error;
}

async function deliverGroup(
  clients: Store,
  plan: Plan,
  { id, secrets, clients: registered }: SecretGroup,
  signal: AbortSignal,
): Promise<void> {
  const { bucket } = plan;
  const purpose = requestIdForServiceSecrets(id);
  const name = { bucket, key: machineStoreKeys(plan).request(purpose) };
  const request = secrets.length === 0 ? undefined : await readObject(clients.s3, name, signal, 16_384);
  if (request === undefined) return;
  // Defer any error from the OpenID provider: running instances still need their existing secrets.
  const refused = await (registered && registerOAuth2Clients(clients, bucket, registered, signal))?.then(
    () => undefined,
    (error: unknown) => error as Error,
  );
  const open = async (one: Secret) =>
    (await readStoredSecret(clients, bucket, one, signal)) ??
    (registered && (await readOAuth2ClientSecret(clients, bucket, registered, one, signal)));
  const all = await Promise.all(secrets.map(open));
  const values: SecretValues = all.filter((value) => value !== undefined);
  const answer = JSON.stringify(encryptForMachine(request.text, purpose, JSON.stringify(values)));
  const key = machineStoreKeys(plan).secrets(id);
  await putObject(clients.s3, { bucket, key }, answer, undefined, { signal, metadata: FORMAT_METADATA });
  if (refused) throw refused;
  const missing = secrets.filter((_, at) => all[at] === undefined);
  if (missing.length === 0) return;
  const named = missing
    .map((one) => `"${one.name}"${one.version === undefined ? '' : ` of version "${one.version}"`}`)
    .join(', ');
  throw new ZonewrightError(
    'GateFailed',
    `Cannot deliver the secrets of "${id}": ${named} is not in the zone store`,
  );
}
