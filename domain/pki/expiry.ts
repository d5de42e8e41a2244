/** When the certificates that a zone depends on expire, and when to warn about it. */
import { DAY } from '../durations.ts';

export type CertificateKind = 'machine' | 'ca' | 'zone-proxy';

export interface CertificateValidity {
  readonly kind: CertificateKind;
  /** Identifies the certificate, e.g. `kubelet-client of worker-3`, `etcd-ca`, or the zone proxy's address. */
  readonly name: string;
  /** Start of the validity period, in milliseconds since the epoch. */
  readonly notBefore: number;
  readonly notAfter: number;
}

export interface CertificateExpiry {
  readonly kind: CertificateKind;
  /** Identifies the certificate, e.g. `kubelet-client of worker-3`, `etcd-ca`, or the zone proxy's address. */
  readonly name: string;
  readonly expiresAt: string;
  /** The time from which the certificate is reported as `expiring`. */
  readonly warnAt: string;
  readonly state: 'valid' | 'expiring' | 'expired';
}

export interface ZoneCertificates {
  /** For each kind of certificate, the one that expires first. Sorted by expiry, earliest first. */
  readonly earliest: readonly CertificateExpiry[];
  /** Certificates that could not be read, each with the reason. */
  readonly unchecked: readonly string[];
}

/** Warn at most this long before expiry. Without the cap, a ten-year CA would warn for twenty months and be ignored. */
const LONGEST_WARNING_MS = 90 * DAY;

export function earliestExpiryPerKind(all: readonly CertificateValidity[], now: number): CertificateExpiry[] {
  const sorted = all.toSorted((a, b) => a.notAfter - b.notAfter);
  return [...Map.groupBy(sorted, ({ kind }) => kind).values()].flatMap(([first]) =>
    first === undefined ? [] : expiryOf(first, now),
  );
}

/**
 * Computes a certificate's expiry state. It is `expiring` with a sixth of its lifetime left: renewal was due at a
 * third.
 */
export function expiryOf(
  { kind, name, notBefore, notAfter }: CertificateValidity,
  now: number,
): CertificateExpiry {
  const warnAt = notAfter - Math.min((notAfter - notBefore) / 6, LONGEST_WARNING_MS);
  return {
    kind,
    name,
    expiresAt: new Date(notAfter).toISOString(),
    warnAt: new Date(warnAt).toISOString(),
    state: now > notAfter ? 'expired' : now >= warnAt ? 'expiring' : 'valid',
  };
}

const REMEDIES: Readonly<Record<CertificateKind, string>> = {
  machine: 'check that the "pki" Temporal worker runs, then reboot or replace the machine',
  ca: 'replace it with "zonewright pki rotate"',
  'zone-proxy': 'replace the files "zoneProxy.certFile" and "zoneProxy.keyFile"',
};

/** Returns a message with a remedy for each certificate that is in the given state. */
export function expiryProblems({ earliest }: ZoneCertificates, state: 'expiring' | 'expired'): string[] {
  const verb = state === 'expired' ? 'expired' : 'expires';
  return earliest
    .filter((certificate) => certificate.state === state)
    .map(
      ({ kind, name, expiresAt }) =>
        `${kind} certificate ${name} ${verb} on ${expiresAt.slice(0, 10)}: ${REMEDIES[kind]}`,
    );
}
