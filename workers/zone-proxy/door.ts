/** Who may come in: borders, by the certificates that their zones' authorities gave them. */
import { experimental, type ServerCredentials } from '@grpc/grpc-js';
import { X509Certificate } from 'node:crypto';
import type { PeerCertificate } from 'node:tls';
import { OPERATORS_GROUP } from '../../domain/machines/zone-worker.ts';

/** Certificates of the authorities `kubernetes`, by zone. */
export type Authorities = ReadonlyMap<string, string>;

export interface Identity {
  readonly certificate: Buffer;
  readonly privateKey: Buffer;
}

/** What TLS verifies, and what it cannot know: of which zone an authority is. Zones come and go while it is open. */
export class Door implements experimental.CertificateProvider {
  #identity: Identity;
  readonly #identityListeners = new Set<experimental.IdentityCertificateUpdateListener>();
  readonly #listeners = new Set<experimental.CaCertificateUpdateListener>();
  /** Zones by the subjects of their authorities. */
  #zones: ReadonlyMap<string, string> = new Map();
  #known: experimental.CaCertificateUpdate | null = null;

  constructor(identity: Identity) {
    this.#identity = identity;
  }

  /** Credentials of a server that takes no client without a certificate of one of the zones. */
  get credentials(): ServerCredentials {
    return experimental.createCertificateProviderServerCredentials(this, this, true);
  }

  /**
   * Lets in whoever has a certificate of these; nobody where there are none. Its own stands in their place then, which has
   * signed nothing: without any it would not even say who it is.
   */
  admit(authorities: Authorities): void {
    const own = [...authorities].filter(([zone, pem]) => isOf(zone, new X509Certificate(pem)));
    this.#zones = new Map(own.map(([zone, pem]) => [new X509Certificate(pem).subject, zone]));
    const text = own.map(([, pem]) => pem.trim()).join('\n') || this.#identity.certificate.toString();
    if (text === this.#known?.caCertificate.toString()) return;
    this.#known = { caCertificate: Buffer.from(text) };
    for (const listener of this.#listeners) listener(this.#known);
  }

  /** New connections get this certificate; open connections are not affected. */
  present(identity: Identity): void {
    this.#identity = identity;
    for (const listener of this.#identityListeners) listener(identity);
  }

  /** The zone of whose border this is the certificate, which TLS has verified; nothing for any other machine. */
  zoneOf(certificate: PeerCertificate | undefined): string | undefined {
    if (certificate === undefined || certificate.subject.O !== OPERATORS_GROUP) return undefined;
    return this.#zones.get(new X509Certificate(certificate.raw).issuer);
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

/** An authority of one zone that lies in another's folder would open that. */
const isOf = (zone: string, { subject }: X509Certificate): boolean =>
  subject.startsWith(`O=${zone}.`) && subject.endsWith('\nCN=kubernetes-ca');
