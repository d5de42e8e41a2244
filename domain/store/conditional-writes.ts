/**
 * True if S3 refused a conditional write because another writer came first. S3 answers 412 if the object has changed,
 * 409 if a concurrent request conflicts, and `NoSuchKey` to `If-Match` if the object has been deleted.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html#conditional-error-response
 */
export function isLostWriteRace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { $metadata } = error as { readonly $metadata?: { readonly httpStatusCode?: number } };
  return error.name === 'NoSuchKey' || [409, 412].includes($metadata?.httpStatusCode ?? 0);
}
