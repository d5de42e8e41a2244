import type { S3Client } from '@aws-sdk/client-s3';
import { readObject } from '../../activities/cloud/store/objects.ts';
import { listFolders } from '../../connections/zone-store.ts';
import type { Authorities } from './door.ts';

/** Zones that are known already and read again in one look. */
const AGAIN = 20;

/**
 * Certificates of the authorities that sign those of borders, of all zones that the store knows. Each look reads those of
 * new zones and of some that are known, in turn: it costs the same however many zones there are.
 */
export class AuthoritiesOfZones {
  readonly #s3: S3Client;
  readonly #bucket: string;
  /** Read longest ago first; some zones have none, or none any more. */
  #known = new Map<string, string | undefined>();

  constructor(s3: S3Client, bucket: string) {
    this.#s3 = s3;
    this.#bucket = bucket;
  }

  async look(): Promise<Authorities> {
    const zones = new Set(await listFolders({ s3: this.#s3 }, this.#bucket, 'zones/'));
    const known = [...this.#known].filter(([zone]) => zones.has(zone));
    const unknown = [...zones].filter((zone) => !this.#known.has(zone));
    const again = known.slice(0, AGAIN).map(([zone]) => zone);
    const read = await Promise.all([...unknown, ...again].map((zone) => this.#read(zone)));
    this.#known = new Map([...known.slice(AGAIN), ...read]);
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
