/** Which index a new zone has: the one that its file says, or the first that is free. */
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { hostedIndices } from '../../domain/zone/dns/delegation.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { listManifests } from './manifests.ts';

type Context = Pick<ZonewrightContext, 'name' | 'environment' | 'store'>;

/** @throws {ClientError} when each zone that this account hosts is there */
export async function firstFree(context: Context, aws: Pick<AwsClients, 's3'>): Promise<number> {
  const manifests = await listManifests(aws, context.store.bucket);
  const taken = manifests.filter(({ state }) => state !== 'destroyed').map(({ zone }) => zone);
  const hosted = hostedIndices(context.environment.zones);
  const free = hosted.find((index) => !taken.includes(zoneName(index)));
  if (free !== undefined) return free;
  throw new ClientError(
    EXIT.refused,
    `Cannot create a zone in "${context.environment.domain}": none of its ${hosted.length} is free`,
    { expectation: 'one that is destroyed before; "zonewright zone list" names them' },
  );
}

/** @throws {InvalidInput} where the zone is one that another account hosts */
export function mustBeHosted({ zone: value }: ZoneSpec, { name, environment }: Context, file: string): void {
  const hosted = hostedIndices(environment.zones);
  if (hosted.includes(value)) return;
  const expected = `one that this account hosts, by "environment.zones" of context "${name}": ${hosted.join(', ')}`;
  throw new InvalidInput(file, [{ path: 'zone', value, expected }]);
}
