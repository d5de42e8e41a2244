/** Decides which documents of a recovery set an import puts back into the zone store. */
import { z } from 'zod';
import { authority } from '../resources/authority.ts';
import { ownerTags } from '../resources/resource.ts';
import { OAUTH2_REGISTRATIONS_PREFIX } from '../services/spec/oauth2.ts';
import { resourceSecretsFolder } from '../zone/kubernetes/resource-secrets.ts';
import { manifestKey, type ZoneManifest } from '../zone/state/zone-manifest.ts';
import type { RecoveryDocument, RecoverySet } from './recovery-set.ts';
import { BUNDLES_FOLDER } from '../services/spec/deployment.ts';

/** The documents that all zones share: service secrets, the Kubernetes manifests of services, and rendered resources. */
export const sharedDocuments = ({ documents }: RecoverySet): RecoveryDocument[] =>
  documents.filter(
    ({ key }) => /^(secrets|resources)\/[^/]+\.json$/.test(key) || key.startsWith(BUNDLES_FOLDER),
  );

/** The zone's own documents. The manifest comes last, so that an interrupted import leaves no zone without keys. */
export function zoneDocuments({ zone, documents }: RecoverySet): RecoveryDocument[] {
  const prefixes = [
    `zones/${zone}/pki/`,
    `zones/${zone}/revisions/`,
    `zones/${zone}/services.json`,
    `${OAUTH2_REGISTRATIONS_PREFIX}${zone}/`,
    resourceSecretsFolder(zone),
  ];
  return [
    ...documents.filter(({ key }) => prefixes.some((prefix) => key.startsWith(prefix))),
    ...documents.filter(({ key }) => key === manifestKey(zone)),
  ];
}

/** The owner tags that a document had. Without them, operations would take a CA for another owner's. */
export function ownerTagsOfDocument({ made }: ZoneManifest, key: string): Record<string, string> {
  const entry = made.find(({ kind, plan }) => {
    const { data } = authority.plan.loose().safeParse(plan);
    return kind === 'authority' && data !== undefined && key.startsWith(`${data.prefix}/${data.profile}/`);
  });
  return entry === undefined ? {} : ownerTags(entry.owner, 1);
}

const envelope = z.object({ dataKey: z.string(), ciphertext: z.string() });
const keyset = z
  .object({ key: envelope, others: z.array(z.object({ key: envelope })).default([]) })
  .transform(({ key, others }) => [key, ...others.map((other) => other.key)]);
const sealedDocument = z.union([
  z
    .object({ values: z.array(z.object({ version: z.string(), sealed: z.string() })) })
    .transform(({ values }) => values.map(({ version, sealed }) => [version, sealed] as const)),
  z
    .union([envelope.transform((one) => [one]), keyset])
    .transform((all) => all.map(({ ciphertext, dataKey }) => [ciphertext, dataKey] as const)),
]);

/**
 * Finds the KMS ciphertexts in a sealed document. The map's keys identify what each one protects, whichever KMS key
 * wraps it: the version of a secret, or the content that a data key encrypts. It is empty for a malformed document.
 */
export function kmsCiphertextsOf(text: string): Map<string, string> {
  try {
    return new Map(sealedDocument.parse(JSON.parse(text)));
  } catch {
    return new Map();
  }
}
