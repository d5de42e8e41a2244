import { z } from 'zod';
import { text, wholeNumber } from './zone/spec/fields.ts';

/** A volume of a machine. What is left out is as the image or EC2 has it. */
const volume = z
  .strictObject({
    sizeGib: wholeNumber(8, 16_384).optional(),
    type: z.enum(['gp3', 'io2'], { error: '"gp3" or "io2"' }).optional(),
    iops: wholeNumber(100, 80_000).optional(),
    /** MiB a second; of gp3 only. */
    throughput: wholeNumber(125, 2_000).optional(),
    kmsKey: text(
      /^(arn:aws[a-z-]*:kms:\S+|alias\/\S+|[0-9a-f-]{36})$/,
      'a KMS key: its ARN, id or alias/name',
    )
      .optional()
      .meta({
        description:
          'Encrypts it instead of the account’s key for EBS; whoever starts machines must be allowed to use it.',
      }),
  })
  .refine(({ type, iops }) => type !== 'io2' || iops !== undefined, {
    error: 'a number: io2 has none by itself',
    path: ['iops'],
  })
  .refine(({ type, throughput }) => type !== 'io2' || throughput === undefined, {
    error: 'nothing with io2: only gp3 is given a throughput',
    path: ['throughput'],
  });

export const rootVolume = volume.meta({
  description: 'The volume that the machine boots from; never smaller than its image.',
});
export const etcdVolume = volume.meta({
  description:
    'A volume for etcd alone, which otherwise lies on the one that the machine boots from. It and the address of a director outlive its machine: "node replace" gives them to the next one.',
});
export const dataVolume = volume.meta({
  description:
    'A volume at /srv/data that outlives the machine: "node replace" gives it to the next one, "node remove" deletes it.',
});
export type Volume = z.output<typeof volume>;
