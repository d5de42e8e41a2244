import { z } from 'zod';

/** Which images a zone runs; all without any rule. */
export const imageRules = z
  .strictObject({
    from: z
      .array(
        z
          .string()
          .regex(/^[a-z0-9][a-z0-9.:/_-]*\/$/, 'a registry or a folder of one, e.g. "registry.example.com/"'),
      )
      .min(1)
      .optional()
      .meta({ description: 'Images of services begin with one of these.' }),
    digests: z
      .boolean()
      .default(false)
      .meta({ description: 'True: images of services are named by their digests, which nobody can change.' }),
  })
  .prefault({});
export type ImageRules = z.output<typeof imageRules>;
