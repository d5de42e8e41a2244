import type { S3Client } from '@aws-sdk/client-s3';
import { readObject } from '../../activities/cloud/store/objects.ts';
import { listFolders } from '../../connections/zone-store.ts';
import type { ZoneCaCertificates } from './door.ts';

/** Number of already cached zones whose CA certificate is read again in each refresh. */
const REREAD_COUNT = 20;

/**
 * The CA certificates that sign border certificates, for all zones in the zone store. Each refresh reads the new zones and
 * a fixed number of known ones in rotation, so its cost does not grow with the number of zones.
 */
export class ZoneCaCache {
  readonly #s3: S3Client;
  readonly #bucket: string;
  /** CA certificates keyed by zone name, least recently read first. The value is `undefined` if the zone has no CA. */
  #known = new Map<string, string | undefined>();

  constructor(s3: S3Client, bucket: string) {
    this.#s3 = s3;
    this.#bucket = bucket;
  }

  async refresh(): Promise<ZoneCaCertificates> {
    const zones = new Set(await listFolders({ s3: this.#s3 }, this.#bucket, 'zones/'));
    const known = [...this.#known].filter(([zone]) => zones.has(zone));
    const unknown = [...zones].filter((zone) => !this.#known.has(zone));
    const again = known.slice(0, REREAD_COUNT).map(([zone]) => zone);
    const read = await Promise.all([...unknown, ...again].map((zone) => this.#read(zone)));
    this.#known = new Map([...known.slice(REREAD_COUNT), ...read]);
    return new Map(
      [...this.#known].flatMap(([zone, certificate]) =>
        certificate === undefined ? [] : [[zone, certificate]],
      ),
    );
  }

  async #read(zone: string): Promise<readonly [zone: string, certificate: string | undefined]> {
    const key = `zones/${zone}/pki/kubernetes/certificate.pem`;
    const object = await readObject(this.#s3, { bucket: this.#bucket, key }, new AbortController().signal);
    return [zone, object?.text];
  }
}
