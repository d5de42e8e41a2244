import type { S3Client } from '@aws-sdk/client-s3';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { SIGN_IN_SECRET_ID } from '../../domain/machines/sign-in.ts';
import { parse } from '../../domain/input/parse.ts';
import { machineFactsSchema } from '../../domain/pki/facts.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { certificateProfilesOfService } from '../../domain/services/spec/credentials.ts';
import { currentServicesRecord, zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { credentialsOf, secretsOf, type RecordedService } from '../../domain/services/state/record.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { signInSecretName } from '../../domain/zone/spec/sign-in.ts';
import { readZoneServices } from '../cloud/store/services.ts';
import type { SecretGroup } from './service-secrets.ts';
import { isEligibleNode } from '../../domain/services/state/successors.ts';

type Plan = PlanOf<'machine-certificates'>;

export interface PlacedService {
  readonly service: string;
  readonly recorded: RecordedService;
}

/**
 * Returns the services whose credentials and secrets a machine may request: those that the services record places
 * on it. Machines cannot modify that record, so they cannot obtain another service's secrets.
 */
export async function servicesPlacedOnMachine(
  s3: S3Client,
  zone: string,
  { bucket, role, instanceId }: Plan,
  signal: AbortSignal,
): Promise<readonly PlacedService[]> {
  if (role !== 'worker') return [];
  const { manifest, stored } = await readZoneServices(s3, { bucket, zone }, signal);
  const record = currentServicesRecord(manifest, stored?.record);
  const needing = Object.entries(record.services).filter(
    ([, one]) => credentialsOf(one).length + secretsOf(one).length > 0,
  );
  if (needing.length === 0) return [];
  const { workers } = zoneStateOf(manifest, stored?.record);
  return needing.flatMap(([service, recorded]) =>
    isEligibleNode(record, service, workers, instanceId) ? [{ service, recorded }] : [],
  );
}

/** Returns the service certificate profiles that a machine may request in addition to its own. */
export function serviceCertificateProfiles(
  { instanceId, facts }: Plan,
  services: readonly PlacedService[],
): readonly CertificateProfile[] {
  if (services.length === 0) return [];
  const host = parse(machineFactsSchema, facts, `the description of machine "${instanceId}"`);
  return services.flatMap(({ service, recorded }) =>
    credentialsOf(recorded).flatMap((credentials) =>
      certificateProfilesOfService(host, service, credentials),
    ),
  );
}

/** Returns the secrets that a machine may request: those of its services and, on a border, the sign-in secret. */
export const secretsForMachine = (
  { zone, spec }: ZoneManifest,
  { role }: Plan,
  services: readonly PlacedService[],
): readonly SecretGroup[] => [
  ...services.map(({ service, recorded }) => ({
    id: service,
    secrets: secretsOf(recorded),
    ...(spec.signIn && {
      clients: { zone, service, provider: spec.signIn, declared: recorded.spec.oauth2_clients ?? [] },
    }),
  })),
  ...(role === 'border' && spec.signIn !== undefined
    ? [{ id: SIGN_IN_SECRET_ID, secrets: [{ name: signInSecretName(zone), mode: '0400' }] }]
    : []),
];
