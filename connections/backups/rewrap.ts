/** Encrypts the keys of a recovery set again. */
import type { RecoveryDocument, RecoverySet } from '../../domain/backups/recovery-set.ts';

/**
 * Returns the set with its KMS ciphertexts replaced, for example to move it to another KMS key.
 *
 * @param rewrap takes and returns base64; the result must decrypt with the same encryption context, `{ place }`
 */
export async function rewrapRecoverySet(
  set: RecoverySet,
  rewrap: (kmsCiphertext: string, place: string) => Promise<string>,
): Promise<RecoverySet> {
  const documents: RecoveryDocument[] = [];
  for (const document of set.documents) {
    const { sealed } = document;
    if (sealed === undefined) {
      documents.push(document);
      continue;
    }
    const kmsCiphertexts = await Promise.all(sealed.kmsCiphertexts.map((old) => rewrap(old, sealed.place)));
    const text = sealed.kmsCiphertexts.reduce(
      (current, old, at) => current.replace(`"${old}"`, `"${kmsCiphertexts[at]}"`),
      document.text,
    );
    documents.push({ ...document, text, sealed: { ...sealed, kmsCiphertexts } });
  }
  return { ...set, documents };
}
