import type { AwsClients } from '../../connections/aws.ts';
import { servicesKey, serializeServicesSpec, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { writeHashedObject } from '../../connections/zone-store.ts';

/** Uploads a services spec to the zone store, where the operation finds it by digest. */
export async function uploadServicesSpec(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  services: ServicesSpec,
): Promise<void> {
  const { digest, text } = serializeServicesSpec(services);
  await writeHashedObject(aws, bucket, servicesKey(digest), text);
}
