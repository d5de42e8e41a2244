import { Context } from '@temporalio/activity';
import { manifestKey } from '../../domain/zone/manifest.ts';
import { stillLed, type StillLed } from '../../domain/zone/still-led.ts';
import type { Clients } from '../cloud/clients.ts';
import { mustReadManifest } from '../cloud/manifests.ts';
import { nameSources } from '../cloud/still-led.ts';
import { asActivity } from '../frame/failures.ts';
import type { ActivitySettings } from '../settings.ts';

export interface NamesWanted {
  readonly bucket: string;
  readonly zone: string;
  /** Asked for beside the wildcard and the domain, where the records cannot be read. */
  readonly names: readonly string[];
}

export const stillLedLooks = (
  { s3, route53 }: Pick<Clients, 's3' | 'route53'>,
  { dns }: Pick<ActivitySettings, 'dns'>,
) => ({
  /** Names of the environment that lead to a zone now. */
  'names.led': asActivity(
    'look which names lead to the zone',
    async ({ bucket, zone, names }: NamesWanted): Promise<StillLed> => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = await mustReadManifest(s3, { bucket, key: manifestKey(zone) }, signal);
      return stillLed(manifest, nameSources(route53, dns, signal), names);
    },
  ),
});
