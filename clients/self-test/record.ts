/** The document that names a self-test's resources. It exists from before the first is created until the last is gone. */
import { z } from 'zod';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { deleteObject, readDocument, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import { zoneNameSchema } from '../../domain/zone/spec/zone-names.ts';

export const SELF_TEST_KEY = 'self-test.json';

export const selfTestRecordSchema = z.object({
  zone: zoneNameSchema,
  bakeId: z.string().regex(/^[0-9a-f]{32}$/),
  /** The deadline. It also identifies the self-test, in the zone manifest and as the request id of its operations. */
  expiresAt: z.iso.datetime(),
});
export type SelfTestRecord = z.output<typeof selfTestRecordSchema>;

export const WIPE_COMMAND = 'zonewright aws self-test --wipe';

export const anotherSelfTestError = (): ClientError =>
  new ClientError('refused', 'Cannot start a self-test: another one is running, or has left resources', {
    expectation: `no other self-test; wait for it, or run "${WIPE_COMMAND}"`,
  });

export const readRecord = (context: ZonewrightContext): Promise<SelfTestRecord | undefined> =>
  withAws(context, (aws) =>
    readDocument(
      aws,
      { bucket: context.store.bucket, key: SELF_TEST_KEY },
      selfTestRecordSchema,
      'self-test record',
    ),
  );

/** @throws {ClientError} if another self-test has a record */
export async function createRecord(context: ZonewrightContext, record: SelfTestRecord): Promise<void> {
  const object = { bucket: context.store.bucket, key: SELF_TEST_KEY };
  const text = JSON.stringify({ format: 1, ...record });
  const isWritten = await withAws(context, (aws) => writeTextIfUnchanged(aws, object, text, undefined));
  if (!isWritten) throw anotherSelfTestError();
}

export async function deleteRecord(context: ZonewrightContext, { expiresAt }: SelfTestRecord): Promise<void> {
  if ((await readRecord(context))?.expiresAt !== expiresAt) return;
  await withAws(context, (aws) => deleteObject(aws, context.store.bucket, SELF_TEST_KEY));
}
