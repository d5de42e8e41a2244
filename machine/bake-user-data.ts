import { bakePrefix, recipeArchiveKey } from '../domain/image/archive.ts';
import { pythonProgram } from './python.ts';
import { compactPython, onceAfterCloudInit, renderCloudConfig } from './user-data.ts';

export interface BakeParameters {
  readonly bakeId: string;
  /** Distinguishes the builder instances of one image build (default: the builder's instance id). */
  readonly attempt?: string;
  readonly region: string;
  readonly bucket: string;
  readonly digest: string;
  readonly expiresAt?: string | undefined;
  /** SHA-256 of the recipe archive. */
  readonly archiveSha256: string;
  /** Upgrade the packages of the source image before installing the recipe's. */
  readonly upgrade?: true;
}

/**
 * User data of an image builder. The builder fetches and installs the recipe, streams its log to `bakeLogKey`, and cleans
 * itself. Whether or not that succeeds, it writes a `bakeResultSchema` document to `bakeResultKey` and powers off.
 */
export function bakeUserData(parameters: BakeParameters): string {
  const { bakeId, attempt, region, bucket, digest, archiveSha256, upgrade } = parameters;
  return renderCloudConfig(
    `bake "${bakeId}"`,
    onceAfterCloudInit('bake', compactPython(pythonProgram('store', 'session', 'install', 'bake')), {
      bakeId,
      region,
      bucket,
      digest,
      archiveSha256,
      recipeKey: recipeArchiveKey(digest),
      prefix: bakePrefix(bakeId),
      attempt,
      upgrade,
    }),
    parameters.expiresAt,
  );
}
