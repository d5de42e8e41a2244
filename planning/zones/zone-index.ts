/** Chooses and validates the index of a new zone. */
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { zoneNumbersOfAccount } from '../../domain/zone/dns/delegation.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { listZoneManifests } from './zone-manifests.ts';

type Context = Pick<ZonewrightContext, 'name' | 'environment' | 'store'>;

/** Returns the lowest unused zone number. @throws {ClientError} if all numbers that this account hosts are in use */
export async function firstFreeZoneIndex(context: Context, aws: Pick<AwsClients, 's3'>): Promise<number> {
  const manifests = await listZoneManifests(aws, context.store.bucket);
  const taken = manifests.filter(({ state }) => state !== 'destroyed').map(({ zone }) => zone);
  const hosted = zoneNumbersOfAccount(context.environment.zones);
  const free = hosted.find((index) => !taken.includes(zoneName(index)));
  if (free !== undefined) return free;
  throw new ClientError(
    'refused',
    `Cannot create a zone in "${context.environment.domain}": all ${hosted.length} zone numbers are in use`,
    { expectation: 'a free zone number; destroy one of the zones in "zonewright zone list" first' },
  );
}

/** Throws `InvalidInput` if the context assigns the zone's number to another AWS account. */
export function assertZoneBelongsToAccount(
  { zone: value }: ZoneSpec,
  { name, environment }: Context,
  file: string,
): void {
  const hosted = zoneNumbersOfAccount(environment.zones);
  if (hosted.includes(value)) return;
  const expected = `a zone number that is assigned to this account by "environment.zones" of context "${name}": ${hosted.join(', ')}`;
  throw new InvalidInput(file, [{ path: 'zone', value, expected }]);
}
