import { z } from 'zod';
import { rootVolume } from './volume.ts';
import { proxy, supportedKubernetesVersion, text } from './zone/spec/fields.ts';

const absolutePath = text(
  /^\/(?!.*\/\.{1,2}(\/|$))(?!.*\/\/).*[^/]$/,
  'an absolute path without "..", "//" or a last slash',
);

const folderPath = text(
  /^(?!\/)(?!(.*\/)?\.\.(\/|$)).+$/,
  'a path inside the recipe folder, without a leading slash or ".."',
);

const mode = text(/^0[0-7]{3}$/, 'an octal mode in quotes, e.g. "0755"');
const UNIT = '[\\w@:.-]+\\.(service|timer|socket|path|mount|target)$';
const unitName = text(new RegExp(`^${UNIT}`), 'the full name of a unit, e.g. "etcd.service"');
const unitPath = folderPath.regex(
  new RegExp(`(^|/)${UNIT}`),
  'a file called as a unit, e.g. "units/etcd.service"',
);

/** Parts of a zone file for which its machines need what not every image has. */
export const EXTRAS = ['monitoring', 'signIn'] as const;
export type Extra = (typeof EXTRAS)[number];

const fileSchema = z
  .strictObject({
    to: absolutePath.meta({
      description: 'Where it goes on the machine; of a folder, where its contents go.',
    }),
    mode: mode.optional().meta({ description: 'Default: 0755 where the source is executable, else 0644.' }),
    path: folderPath.optional().meta({ description: 'A file or folder of the recipe folder.' }),
    url: z.url({ protocol: /^https?$/, error: 'an http or https URL' }).optional(),
    sha256: text(/^[0-9a-f]{64}$/, '64 lower-case hexadecimal digits').optional(),
    tool: text(/^[a-z0-9][a-z0-9-]*$/, 'the name of a pinned tool')
      .optional()
      .meta({
        description:
          'A pinned tool by name, e.g. "etcd"; "zonewright-agents" is the folder of agents that run on machines.',
      }),
    for: z
      .enum(EXTRAS)
      .optional()
      .meta({ description: 'Only in images of zones whose file asks for it; absent: in every image.' }),
  })
  .refine((file) => [file.path, file.url, file.tool].filter((source) => source !== undefined).length === 1, {
    error: 'exactly one of path, url, tool',
  })
  .refine((file) => (file.url === undefined) === (file.sha256 === undefined), {
    error: 'sha256 beside url, and only there',
    path: ['sha256'],
  });

const architecture = z.enum(['x86_64', 'arm64']).default('x86_64');

const unitSchema = z.strictObject({ path: unitPath, enable: z.boolean().default(false) });

/** What an image is made of. The archive carries it as `recipe.json`, so that the builder reads exactly what was checked. */
export const recipeSchema = z.strictObject({
  name: text(
    /^[a-z][a-z0-9-]{0,39}$/,
    'lower-case letters, digits and dashes, at most 40, beginning with a letter',
  ),
  source: z
    .strictObject({ image: z.string().min(3).max(128) })
    .optional()
    .meta({
      description:
        'The AMI to start from: its id, the name of one of this account, or owner/name; default: the sourceImage of the context, or else the official Debian 12.',
    }),
  architecture,
  instanceType: text(/^[a-z0-9-]+\.[a-z0-9-]+$/, 'an instance type, e.g. "m6i.large"'),
  rootVolume: rootVolume.optional(),
  options: z
    .strictObject({ encrypted: z.boolean().default(true), imdsV2Only: z.boolean().default(true) })
    .prefault({}),
  proxy: proxy.optional().meta({
    description:
      'By which the builder gets packages and the install script downloads; the image keeps nothing of it.',
  }),
  packages: z
    .array(text(/^[a-z0-9][a-z0-9.+-]+$/, 'the name of a Debian package'))
    .default([])
    .meta({ description: 'Debian packages; installed only where missing.' }),
  files: z.array(fileSchema).default([]),
  units: z.array(unitSchema).default([]),
  install: folderPath.optional().meta({ description: 'Script run last, as root, in the unpacked archive.' }),
  test: z
    .strictObject({
      units: z
        .array(unitName)
        .default([])
        .meta({ description: 'Units that must be active on a machine booted from the image.' }),
      commands: z
        .array(z.strictObject({ run: z.string().min(1), expect: z.string().min(1).optional() }))
        .default([])
        .meta({ description: 'Commands that must exit 0; "expect" must occur in what they print.' }),
    })
    .prefault({}),
});

/** The name of the recipe for a zone's machines that comes with zonewright. */
export const BUILTIN_RECIPE = 'builtin:zone';

/** `recipe.yaml` as a user writes it, with the settings that it inherits filled in. */
export const recipeFileSchema = recipeSchema.extend({
  extends: z
    .literal(BUILTIN_RECIPE, { error: `"${BUILTIN_RECIPE}"` })
    .optional()
    .meta({
      description:
        'Adds to the built-in recipe, from which name, architecture and instanceType are inherited.',
    }),
  kubernetes: supportedKubernetesVersion.optional().meta({
    description: 'Version of the Kubernetes tools. A zone file and --kubernetes override it.',
  }),
});

export type Recipe = z.output<typeof recipeSchema>;
export type RecipeFile = Recipe['files'][number];

/** `1.36`: what its boot test expects of the kubelet, so that no verified image has another; undefined where it expects none. */
export const kubernetesOf = ({ test }: Pick<Recipe, 'test'>): string | undefined =>
  test.commands
    .filter(({ run }) => /(^|\/)kubelet --version$/.test(run))
    .flatMap(({ expect = '' }) => /\bv?(1\.\d+)/.exec(expect)?.[1] ?? [])[0];

/** What a recipe takes from elsewhere: as far as it can be read, whatever else is wrong with the recipe. */
export const recipeSources = z
  .object({
    files: z.array(fileSchema.nullable().catch(null)).catch([]),
    units: z.array(unitSchema.nullable().catch(null)).catch([]),
    install: folderPath.optional().catch(undefined),
  })
  .catch({ files: [], units: [], install: undefined });

export type RecipeSources = z.output<typeof recipeSources>;
