/** Checks of the KMS key that seals the zone store's keys and secrets. */
import { loadKmsSdk, type AwsClients } from '../../connections/aws.ts';
import { listObjects } from '../../connections/zone-store.ts';
import { holdsSealedData, SEALED_FOLDERS } from '../../domain/store/keys.ts';

/** Whether the zone store holds anything that needs the account's KMS key. */
export async function hasSealedData(aws: Pick<AwsClients, 's3'>, bucket: string): Promise<boolean> {
  const listings = await Promise.all(SEALED_FOLDERS.map((folder) => listObjects(aws, bucket, folder)));
  return listings.flat().some(({ key }) => holdsSealedData(key));
}

const PROBLEMS: Readonly<Record<string, string>> = {
  NotFoundException: 'missing',
  DisabledException: 'disabled',
  KMSInvalidStateException: 'being deleted',
};

/** Says what is wrong with a KMS key, if that is what an error of KMS reports. */
export const keyProblemOf = (error: unknown): string | undefined =>
  error instanceof Error ? PROBLEMS[error.name] : undefined;

/**
 * Encrypts a byte with a KMS key and decrypts it again, which changes nothing.
 *
 * @returns what is wrong with the key, or undefined if it works
 */
export async function tryKey({ kms }: Pick<AwsClients, 'kms'>, KeyId: string): Promise<string | undefined> {
  const { DecryptCommand, EncryptCommand } = loadKmsSdk();
  try {
    const { CiphertextBlob } = await kms.send(new EncryptCommand({ KeyId, Plaintext: new Uint8Array(1) }));
    await kms.send(new DecryptCommand({ KeyId, CiphertextBlob }));
    return undefined;
  } catch (error) {
    const problem = keyProblemOf(error);
    if (problem === undefined) throw error;
    return problem;
  }
}
