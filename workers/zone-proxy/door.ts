/** TLS client authentication for the zone proxy: it accepts borders, by certificates from their zones' CAs. */
import { experimental, type ServerCredentials } from '@grpc/grpc-js';
import { X509Certificate } from 'node:crypto';
import type { PeerCertificate } from 'node:tls';
import { OPERATORS_GROUP } from '../../domain/machines/zone-worker.ts';
import { certificatesOfBundle } from '../../domain/pki/keyset.ts';

/** Each zone's Kubernetes CA certificate as PEM, keyed by zone name. During a rotation it is a bundle of two. */
export type ZoneCaCertificates = ReadonlyMap<string, string>;

export interface ServerIdentity {
  readonly certificate: Buffer;
  readonly privateKey: Buffer;
}

/**
 * Supplies gRPC with the server certificate and the trusted CAs, and maps each CA to its zone. Both can change at
 * runtime.
 */
export class ZoneCertificateProvider implements experimental.CertificateProvider {
  #identity: ServerIdentity;
  readonly #identityListeners = new Set<experimental.IdentityCertificateUpdateListener>();
  readonly #listeners = new Set<experimental.CaCertificateUpdateListener>();
  /** The trusted CAs, keyed by subject. The old and the new CA of a rotation share theirs. */
  #zones: ReadonlyMap<string, readonly { readonly zone: string; readonly ca: X509Certificate }[]> = new Map();
  #known: experimental.CaCertificateUpdate | null = null;

  constructor(identity: ServerIdentity) {
    this.#identity = identity;
  }

  /** Server credentials that require a client certificate from one of the zones' CAs. */
  get credentials(): ServerCredentials {
    return experimental.createCertificateProviderServerCredentials(this, this, true);
  }

  /**
   * Replaces the CAs trusted for client certificates. If there are none, the proxy's own certificate, which has signed
   * nothing, is trusted instead: with an empty trust store, gRPC would not even present the server certificate.
   */
  admit(authorities: ZoneCaCertificates): void {
    const own = [...authorities]
      .flatMap(([zone, bundle]) =>
        certificatesOfBundle(bundle).map((pem) => ({ zone, pem, ca: new X509Certificate(pem) })),
      )
      .filter(({ zone, ca }) => isCaOfZone(zone, ca));
    this.#zones = Map.groupBy(own, ({ ca }) => ca.subject);
    const text = own.map(({ pem }) => pem).join('\n') || this.#identity.certificate.toString();
    if (text === this.#known?.caCertificate.toString()) return;
    this.#known = { caCertificate: Buffer.from(text) };
    for (const listener of this.#listeners) listener(this.#known);
  }

  /** Replaces the server certificate for new connections. Open connections are not affected. */
  present(identity: ServerIdentity): void {
    this.#identity = identity;
    for (const listener of this.#identityListeners) listener(identity);
  }

  /** Returns the zone that a border's TLS-verified client certificate belongs to; `undefined` for other certificates. */
  zoneOf(certificate: PeerCertificate | undefined): string | undefined {
    if (certificate === undefined || certificate.subject.O !== OPERATORS_GROUP) return undefined;
    const client = new X509Certificate(certificate.raw);
    // The signature is checked for each call, because a connection can outlive the trust in its CA.
    return this.#zones.get(client.issuer)?.find(({ ca }) => client.verify(ca.publicKey))?.zone;
  }

  addCaCertificateListener(listener: experimental.CaCertificateUpdateListener): void {
    this.#listeners.add(listener);
    listener(this.#known);
  }
  removeCaCertificateListener(listener: experimental.CaCertificateUpdateListener): void {
    this.#listeners.delete(listener);
  }
  addIdentityCertificateListener(listener: experimental.IdentityCertificateUpdateListener): void {
    this.#identityListeners.add(listener);
    listener(this.#identity);
  }
  removeIdentityCertificateListener(listener: experimental.IdentityCertificateUpdateListener): void {
    this.#identityListeners.delete(listener);
  }
}

/** True if the CA's subject names this zone. A CA copied into another zone's folder must not give access to that zone. */
const isCaOfZone = (zone: string, { subject }: X509Certificate): boolean =>
  subject.startsWith(`O=${zone}.`) && subject.endsWith('\nCN=kubernetes-ca');
