/**
 * Reads the expiry dates of a zone's certificates from the zone store and the zone proxy. It contacts no machine, so it
 * works with every release, and even after an expired certificate has made the zone unreachable.
 */
import { X509Certificate } from 'node:crypto';
import { checkServerIdentity } from 'node:tls';
import pMap from 'p-map';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { localProxyListener, type ZonewrightContext } from '../../connections/contexts.ts';
import { fetchServerCertificate } from '../../connections/served-certificate.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { machineCertificatesSchema } from '../../domain/machine-config.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import {
  earliestExpiryPerKind,
  type CertificateKind,
  type CertificateValidity,
  type ZoneCertificates,
} from '../../domain/pki/expiry.ts';
import { machineFactsSchema } from '../../domain/pki/facts.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { parseStoredDocument, parseStoredJsonText } from '../../domain/store/formats.ts';
import { certificatesStep } from '../../domain/zone/steps/machine-steps.ts';
import {
  machineNames,
  type ManifestEntry,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';

/** A certificate's validity, or the reason why it could not be read. */
type Finding = CertificateValidity | string;

/** Number of concurrent S3 reads. It stays below the S3 client's limit of 50 connections. */
export const CONCURRENCY = 40;
const PROXY_TIMEOUT_MS = 1_500;

/** Reads when a zone's certificates expire. Never rejects: unreadable certificates are listed in `unchecked`. */
export async function readZoneCertificates(
  context: ZonewrightContext,
  manifest: Pick<ZoneManifest, 'made'>,
  connect: typeof withAws = withAws,
): Promise<ZoneCertificates> {
  const [stored, proxy] = await Promise.all([
    connect(context, (aws) => storedCertificates(aws, manifest)).catch((error: unknown) => [
      `machines and CAs: ${reasonOf(error)}`,
    ]),
    proxyCertificate(context),
  ]);
  const findings: readonly Finding[] = [...stored, ...proxy];
  const certificates = findings.filter((finding) => typeof finding !== 'string');
  return {
    earliest: earliestExpiryPerKind(certificates, Date.now()),
    unchecked: findings.filter((finding) => typeof finding === 'string'),
  };
}

/** Reads each machine's certificates and the CA certificates from the PKI worker's last response in the zone store. */
async function storedCertificates(
  aws: Pick<AwsClients, 's3'>,
  manifest: Pick<ZoneManifest, 'made'>,
): Promise<Finding[]> {
  const entries = new Map(manifest.made.map((entry) => [entry.step, entry]));
  const authorities = new Set<string>();
  const read = async (machine: string): Promise<Finding[]> => {
    const entry = entries.get(certificatesStep(machine));
    // A machine that is still joining has no certificates yet.
    if (entry?.ref?.id === undefined) return [];
    const { bucket } = entry.plan as { readonly bucket: string };
    const text = await readObjectText(aws, bucket, entry.ref.id);
    if (text === undefined) return [`${machine}: "${entry.ref.id}" is missing from the zone store`];
    try {
      return certificatesIn(text, machine, entry, authorities);
    } catch (error) {
      return [`${machine}: ${reasonOf(error)}`];
    }
  };
  return (await pMap(machineNames(manifest), read, { concurrency: CONCURRENCY })).flat();
}

/** Parses the validity periods of a machine's certificates. `seen` holds the CA certificates to skip as duplicates. */
function certificatesIn(
  text: string,
  machine: string,
  entry: ManifestEntry,
  seen: Set<string>,
): CertificateValidity[] {
  const { certificates, authorities } = parseStoredJsonText(
    machineCertificatesSchema,
    text,
    `"${entry.ref?.id}"`,
  );
  const { facts } = parseStoredDocument(
    machineCertificates.plan,
    entry.plan,
    `the plan of step "${entry.step}"`,
  );
  // Skip certificates that may safely expire: the bootstrap certificate, and those of services that left the node.
  const lasting = certificateProfiles(
    parseStoredDocument(machineFactsSchema, facts, `the description of machine ${machine}`),
  ).filter(({ neededUntil }) => neededUntil === undefined);
  const found = lasting.flatMap(({ id }) => {
    const pem = certificates[id];
    return pem === undefined ? [] : validityOf('machine', `${id} of ${machine}`, pem);
  });
  for (const [id, pem] of Object.entries(authorities)) {
    if (pem === undefined || seen.has(pem)) continue;
    found.push(validityOf('ca', `${id}-ca`, pem));
    seen.add(pem);
  }
  return found;
}

function validityOf(kind: CertificateKind, name: string, pem: string): CertificateValidity {
  const { validFrom, validTo } = new X509Certificate(pem);
  return { kind, name, notBefore: Date.parse(validFrom), notAfter: Date.parse(validTo) };
}

/**
 * Reads the validity period of the zone proxy's certificate. Tries the proxy's listen address first, because its
 * advertised address might be reachable only from borders.
 */
export async function proxyCertificate(context: ZonewrightContext): Promise<Finding[]> {
  if (context.zoneProxy === undefined) return [];
  const { address } = context.zoneProxy;
  let reason = '';
  for (const place of new Set([localProxyListener(context) ?? address, address])) {
    try {
      const served = await fetchServerCertificate(place, PROXY_TIMEOUT_MS);
      // Another server may use the same port on this computer.
      const mismatch = checkServerIdentity(splitHostPort(address).host, served);
      if (mismatch !== undefined) throw mismatch;
      const notBefore = Date.parse(served.valid_from);
      const notAfter = Date.parse(served.valid_to);
      return [{ kind: 'zone-proxy', name: address, notBefore, notAfter }];
    } catch (error) {
      reason = reasonOf(error);
    }
  }
  return [`zone proxy at ${address}: ${reason}`];
}
