/** Secrets on their way from the zone store to the machines that need them. */
import { ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { secretsRequest, type Secret, type SecretValues } from '../../domain/services/spec/secrets.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { putObject, readObject } from '../cloud/store/objects.ts';
import { keysOf } from './machine-document.ts';
import { openClientSecret, registerClients, type ClientsOf } from './oauth2-clients.ts';
import { sealForMachine } from './seal-for-machine.ts';
import { openSecret } from './stored-secrets.ts';

type Store = Pick<Clients, 's3' | 'kms'>;
type Plan = PlanOf<'machine-certificates'>;

/** What a machine may ask for. */
export interface SecretsFor {
  /** A service, or what else has secrets there. */
  readonly id: string;
  readonly secrets: readonly Secret[];
  /** OAuth 2.0 clients of the service; what they are known by is among its secrets. */
  readonly clients?: ClientsOf;
}

/**
 * Gives a machine the secrets that it asked for, sealed for the key that it asked with.
 *
 * @throws what went wrong with the first of them, once all others are given
 */
export async function giveSecrets(
  clients: Store,
  plan: Plan,
  all: readonly SecretsFor[],
  signal: AbortSignal,
): Promise<void> {
  const given = await Promise.allSettled(all.map((one) => give(clients, plan, one, signal)));
  for (const one of given) if (one.status === 'rejected') throw one.reason as Error;
}

async function give(
  clients: Store,
  plan: Plan,
  { id, secrets, clients: registered }: SecretsFor,
  signal: AbortSignal,
): Promise<void> {
  const { bucket } = plan;
  const purpose = secretsRequest(id);
  const name = { bucket, key: keysOf(plan).request(purpose) };
  const request = secrets.length === 0 ? undefined : await readObject(clients.s3, name, signal, 16_384);
  if (request === undefined) return;
  // Whatever a provider says, instances that are there need what they have.
  const refused = await (registered && registerClients(clients, bucket, registered, signal))?.then(
    () => undefined,
    (error: unknown) => error as Error,
  );
  const open = async (one: Secret) =>
    (await openSecret(clients, bucket, one, signal)) ??
    (registered && (await openClientSecret(clients, bucket, registered, one, signal)));
  const all = await Promise.all(secrets.map(open));
  const values: SecretValues = all.filter((value) => value !== undefined);
  const answer = JSON.stringify(sealForMachine(request.text, purpose, JSON.stringify(values)));
  const key = keysOf(plan).secrets(id);
  await putObject(clients.s3, { bucket, key }, answer, undefined, { signal, metadata: FORMAT_METADATA });
  if (refused) throw refused;
  const lost = secrets.filter((_, at) => all[at] === undefined);
  if (lost.length === 0) return;
  const named = lost
    .map((one) => `"${one.name}"${one.version === undefined ? '' : ` of version "${one.version}"`}`)
    .join(', ');
  throw new ZonewrightError('GateFailed', `Cannot give "${id}" its secrets: ${named} is not kept`);
}
