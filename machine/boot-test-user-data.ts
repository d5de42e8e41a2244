import { bootTestPrefix } from '../domain/image/archive.ts';
import { pythonProgram } from './python.ts';
import { compactPython, onceAfterCloudInit, renderCloudConfig } from './user-data.ts';

export interface BootTestParameters {
  readonly bakeId: string;
  readonly region: string;
  readonly bucket: string;
  readonly digest: string;
  readonly expiresAt?: string | undefined;
}

/**
 * User data of an instance that tests a new image. It runs the recipe's tests, verifies file checksums, and checks that
 * the machine-id, host keys and cloud-init state are not the builder's. The tests are listed in the image, so they do not
 * count toward the user data limit. It writes a `bootTestResultSchema` document and powers off.
 */
export function bootTestUserData({ bakeId, region, bucket, digest, expiresAt }: BootTestParameters): string {
  return renderCloudConfig(
    `boot test of "${bakeId}"`,
    onceAfterCloudInit('boot-test', compactPython(pythonProgram('store', 'session', 'boot-test')), {
      region,
      bucket,
      digest,
      logPrefix: bootTestPrefix(bakeId),
    }),
    expiresAt,
  );
}
