import { z } from 'zod';

/** The `containerImages` section of the zone file. */
export const containerImagePolicySchema = z
  .strictObject({
    from: z
      .array(
        z
          .string()
          .regex(
            /^[a-z0-9][a-z0-9.:/_-]*\/$/,
            'a registry or a repository prefix, e.g. "registry.example.com/"',
          ),
      )
      .min(1)
      .optional()
      .meta({
        description: 'Allowed image name prefixes, e.g. "registry.example.com/". Default: any registry.',
      }),
    digests: z
      .boolean()
      .default(false)
      .meta({ description: 'Require images to be pinned by digest. Default: false.' }),
  })
  .prefault({})
  .meta({ description: 'Restricts the container images that services may use. Default: no restrictions.' });
export type ContainerImagePolicy = z.output<typeof containerImagePolicySchema>;
