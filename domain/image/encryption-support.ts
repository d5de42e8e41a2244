/** Whether the directors that boot from an image can encrypt Secrets. That takes both its agents and its recipe. */
import { API_SERVER_ENCRYPTION_FLAGS } from '../pki/secrets-encryption.ts';
import { BAKE_TAG, ENCRYPTION_TAG } from './tags.ts';

type Tags = Readonly<Record<string, string>>;

export const imageEncryptsSecrets = (tags: Tags): boolean => tags[ENCRYPTION_TAG] === 'true';

/** The "expected" text of a validation error for a recipe whose API server cannot encrypt Secrets. */
export const RECIPE_THAT_ENCRYPTS = `a recipe whose kube-apiserver.service has the flags ${API_SERVER_ENCRYPTION_FLAGS.join(' ')}, which "kubernetes.encryptSecrets" needs; add them, or use "extends: builtin:zone"`;

/**
 * Returns the "expected" text of a validation error if an image is known to lack support. A copied or shared image has
 * no tags, so only its join agent can tell.
 */
export function imageEncryptionProblem(imageId: string, tags: Tags): string | undefined {
  if (imageEncryptsSecrets(tags) || tags[BAKE_TAG] === undefined) return undefined;
  return `an image that supports "kubernetes.encryptSecrets": ${imageId} was baked from a recipe whose kube-apiserver.service lacks the encryption flags. Use a new image; "zonewright zone update FILE --image" bakes one from the zone's recipe`;
}

/** Whether a plan, at any depth, creates a director that gets the key for Secrets. */
export function createsEncryptingDirector(plan: unknown): boolean {
  if (typeof plan !== 'object' || plan === null) return false;
  const step = plan as { readonly kind?: unknown; readonly owner?: unknown; readonly plan?: object };
  if (step.kind !== 'machine-certificates') return Object.values(plan).some(createsEncryptingDirector);
  // An object with an owner is a manifest entry, so its machine already exists.
  return step.owner === undefined && step.plan !== undefined && 'encryptSecrets' in step.plan;
}
