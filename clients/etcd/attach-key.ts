/** Keeps `etcd attach` from replacing the key of a cluster's snapshots by accident. */
import { ClientError } from '../../connections/errors.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';
import { hasAcceptedKey, keyIdOf } from '../../domain/etcd/key-changes.ts';
import { readKeyIds } from '../../planning/etcd/backups.ts';

export interface KeyChoice {
  readonly keyFile: string;
  /** The file that this machine has used so far. */
  readonly earlierFile: string | undefined;
  readonly replaceKey: boolean;
  /** Asks the user, and throws at a refusal. Absent without a terminal. */
  readonly confirm?: ((question: string) => Promise<void>) | undefined;
}

/**
 * A user asks for a change of key with `--replace-key`, or by naming a new file while the earlier file is intact. The
 * latter can be an accident, so a user at a terminal must confirm it.
 *
 * @returns a warning if the key changes
 * @throws {ClientError} if the file lacks the cluster's key, and the user has not asked for a change
 */
export async function checkKeyFile(
  { facts, own, record }: BackupAssessment,
  { keyFile, earlierFile, replaceKey, confirm }: KeyChoice,
): Promise<string[]> {
  // The key in use differs from the recorded key after a rotation, and release 0.5.0 recorded no key.
  const inUse = own
    .filter((one) => hasAcceptedKey(record, one))
    .map(keyIdOf)
    .find((id) => id !== undefined);
  const expected = [inUse, facts.recordedKeyId].filter((id) => id !== undefined);
  const hasKey = async (file: string | undefined): Promise<boolean> =>
    file !== undefined && (await readKeyIds(file)).some((id) => expected.includes(id));
  if (expected.length === 0 || (await hasKey(keyFile))) return [];
  if (replaceKey || (await hasKey(earlierFile))) {
    if (!replaceKey)
      await confirm?.(
        `"${keyFile}" has another key than "${earlierFile}". Encrypt the later backups of ${facts.zone} with it?`,
      );
    return [`the key has changed; keep the earlier key ${expected[0]}, which the earlier backups need`];
  }
  throw new ClientError(
    'refused',
    `Cannot attach "${facts.zone}": the key file "${keyFile}" does not have key ${expected[0]}, which encrypts its backups`,
    {
      expectation:
        'your saved copy of that key file, or --replace-key to encrypt later backups with the new key',
    },
  );
}
