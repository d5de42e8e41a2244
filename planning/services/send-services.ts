import { PutObjectCommand } from '@aws-sdk/client-s3';
import type { AwsClients } from '../../connections/aws.ts';
import { servicesKey, serializeServicesSpec, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';

/** Uploads a services spec to the zone store, where the operation finds it by digest. */
export async function uploadServicesSpec(
  { s3 }: Pick<AwsClients, 's3'>,
  bucket: string,
  services: ServicesSpec,
): Promise<void> {
  const { digest, text } = serializeServicesSpec(services);
  await s3.send(
    new PutObjectCommand({ Bucket: bucket, Key: servicesKey(digest), Body: text, Metadata: FORMAT_METADATA }),
  );
}
