import { z } from 'zod';
import { patternSchema, wholeNumber } from './zone/spec/fields.ts';

/** EBS volume settings. Omitted fields are filled in when the volume is created. */
const volume = z
  .strictObject({
    sizeGib: wholeNumber(8, 16_384).optional().meta({
      description:
        'Size in GiB. Default: 16 for the root volume of a border, 32 for a director and 64 for a worker node; 20 for "etcdVolume"; 100 for "dataVolume"; in a recipe, the size of the source image.',
    }),
    type: z.enum(['gp3', 'io2'], { error: '"gp3" or "io2"' }).optional().meta({
      description: 'EBS volume type. Default: gp3.',
    }),
    iops: wholeNumber(100, 80_000)
      .optional()
      .meta({ description: 'Provisioned IOPS. Required for io2. Default for gp3: 3000.' }),
    /** In MiB/s. Only for gp3. */
    throughput: wholeNumber(125, 2_000)
      .optional()
      .meta({ description: 'Throughput in MiB/s. Only for gp3. Default: 125.' }),
    kmsKey: patternSchema(
      /^(arn:aws[a-z-]*:kms:\S+|alias\/\S+|[0-9a-f-]{36})$/,
      'a KMS key: its ARN, id or alias/name',
    )
      .optional()
      .meta({
        description:
          'KMS key that encrypts the volume: an ARN, id or alias/name. The role that launches instances must be allowed to use it. Default: the account’s EBS key.',
      }),
  })
  .refine(({ type, iops }) => type !== 'io2' || iops !== undefined, {
    error: 'a number: io2 has no default IOPS',
    path: ['iops'],
  })
  .refine(({ type, throughput }) => type !== 'io2' || throughput === undefined, {
    error: 'no value with io2: throughput applies only to gp3',
    path: ['throughput'],
  });

export const rootVolume = volume.meta({
  description: 'The boot volume. It is always encrypted, and never smaller than the image.',
});
export const etcdVolume = volume.meta({
  description:
    'A separate volume for etcd. The volume and the director’s address outlive the instance: "node replace" passes them to its replacement. Default: etcd uses the root volume.',
});
export const dataVolume = volume.meta({
  description:
    'A volume mounted at /srv/data that outlives the instance. "node replace" passes it to the replacement, and "node remove" deletes it. Default: none.',
});
export type Volume = z.output<typeof volume>;

/**
 * Default sizes in GiB of the root volumes and of a separate etcd volume. The root volume also holds etcd data on
 * directors, and container images on worker nodes.
 */
export const DEFAULT_VOLUME_GIB = { border: 16, director: 32, worker: 64, etcd: 20 } as const;
