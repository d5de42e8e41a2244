import { ZonewrightError } from '../../domain/errors.ts';
import { externalHostStoreKeys } from '../../domain/hosts.ts';
import { formatTime } from '../../domain/text/time.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import {
  attemptThatWroteObject,
  deletePrefixes,
  ownsObject,
  putObject,
  readObject,
} from '../cloud/store/objects.ts';
import { listObjectsInSweepScope } from '../cloud/store/owned-objects.ts';
import { toLeftoverResource } from '../cloud/aws/tags.ts';
import { temporalNow } from '../runtime/clock.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { StoreSettings } from '../store/document-handler.ts';

/**
 * Handler for the invitation of a host: the zone store object that allows a non-EC2 machine to join the zone. Borders
 * serve a host only while its invitation exists.
 */
export const externalHostHandler = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  { bucket }: StoreSettings,
): ResourceHandler<PlanOf<'host'>, RefOf<'host'>> => ({
  async describe({ zone, id, address }, { owner, signal }) {
    const object = await readObject(s3, { bucket, key: externalHostStoreKeys(zone, id).invitation }, signal);
    if (object === undefined) return [];
    return [
      {
        ref: { id, zone, privateIp: address },
        owned: ownsObject(owner, object),
        attempt: attemptThatWroteObject(object),
        mismatch: [],
      },
    ];
  },

  async create({ zone, ...invitation }, { tags, signal }) {
    const { id, address } = invitation;
    await putObject(
      s3,
      { bucket, key: externalHostStoreKeys(zone, id).invitation },
      JSON.stringify({ format: 1, ...invitation }),
      { ifNew: true },
      { tags, signal },
    );
    return { id, zone, privateIp: address };
  },

  /** Deletes the host's invitation before the record that it was used, so that it can never be used a second time. */
  async remove({ zone, id }, _plan, { signal }) {
    const { invitation, folder } = externalHostStoreKeys(zone, id);
    for (const prefix of [invitation, folder]) await deletePrefixes(s3, bucket, [prefix], signal);
  },

  async leftovers(scope, { signal }) {
    const prefix = 'zone' in scope ? `zones/${scope.zone}/hosts/` : 'zones/';
    const mine = await listObjectsInSweepScope(
      s3,
      bucket,
      prefix,
      (key) => key.endsWith('/invitation'),
      scope,
      signal,
    );
    return mine.map(({ key, tags }) => {
      const [, zone = '', , id = ''] = key.split('/');
      return toLeftoverResource({ id, zone, privateIp: '' }, tags);
    });
  },

  async pending({ zone, id }, { address, expiresAt }, { signal }) {
    const isLate = temporalNow() > Date.parse(expiresAt);
    if (await readObject(s3, { bucket, key: externalHostStoreKeys(zone, id).claim }, signal))
      return undefined;
    if (!isLate) return `waiting until ${formatTime(expiresAt)} for the script to be run on ${address}`;
    throw new ZonewrightError(
      'GateFailed',
      `Cannot join the host at ${address}: its join token expired unused at ${formatTime(expiresAt)}`,
    );
  },
});
