/** Metrics on the expiry of each zone's certificates. */
import { Gauge, Registry } from 'prom-client';
import { withServerAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { ZoneCertificates } from '../../domain/pki/expiry.ts';
import { readZoneCertificates } from '../zones/certificates.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';

/** How long to cache the metrics. Each refresh reads one S3 object per machine. */
const REFRESH_MS = 15 * MINUTE;

export class CertificateMetrics {
  readonly registry = new Registry();
  readonly #expiry = new Gauge({
    name: 'zonewright_certificate_expiry_timestamp_seconds',
    help: 'Unix time at which the first certificate of this kind (machine, ca, zone-proxy) expires',
    labelNames: ['zone', 'kind'],
    registers: [this.registry],
  });
  readonly #warning = new Gauge({
    name: 'zonewright_certificate_warning_timestamp_seconds',
    help: 'Unix time at which an expiry warning is due for the next certificate of this kind: when a sixth of its lifetime remains, but at most 90 days before expiry',
    labelNames: ['zone', 'kind'],
    registers: [this.registry],
  });
  readonly #unchecked = new Gauge({
    name: 'zonewright_certificates_unchecked',
    help: 'Sources of certificates that could not be read: machines, the zone store or the zone proxy',
    labelNames: ['zone'],
    registers: [this.registry],
  });
  readonly #context: ZonewrightContext;
  #readAt = -Infinity;

  constructor(context: ZonewrightContext) {
    this.#context = context;
  }

  async update(): Promise<void> {
    const now = Date.now();
    if (now - this.#readAt < REFRESH_MS) return;
    const context = this.#context;
    const manifests = await withServerAws(context, (aws) => listZoneManifests(aws, context.store.bucket));
    const found = await Promise.all(
      manifests
        .filter(({ state }) => state === 'active')
        .map(
          async (manifest) =>
            [manifest.zone, await readZoneCertificates(context, manifest, withServerAws)] as const,
        ),
    );
    this.#readAt = now;
    this.registry.resetMetrics();
    for (const [zone, certificates] of found) this.#show(zone, certificates);
  }

  #show(zone: string, { earliest, unchecked }: ZoneCertificates): void {
    this.#unchecked.set({ zone }, unchecked.length);
    for (const { kind, expiresAt, warnAt } of earliest) {
      this.#expiry.set({ zone, kind }, Date.parse(expiresAt) / 1_000);
      this.#warning.set({ zone, kind }, Date.parse(warnAt) / 1_000);
    }
  }
}
