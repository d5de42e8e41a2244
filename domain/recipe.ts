import { z } from 'zod';
import { rootVolume } from './volume.ts';
import { httpProxySchema, supportedKubernetesVersion, patternSchema } from './zone/spec/fields.ts';

const absolutePath = patternSchema(
  /^\/(?!.*\/\.{1,2}(\/|$))(?!.*\/\/).*[^/]$/,
  'an absolute path without "..", "//" or a trailing slash',
);

const folderPath = patternSchema(
  /^(?!\/)(?!(.*\/)?\.\.(\/|$)).+$/,
  'a path inside the recipe folder, without a leading slash or ".."',
);

const mode = patternSchema(/^0[0-7]{3}$/, 'an octal mode in quotes, e.g. "0755"');
const UNIT = '[\\w@:.-]+\\.(service|timer|socket|path|mount|target)$';
const unitName = patternSchema(new RegExp(`^${UNIT}`), 'the full name of a unit, e.g. "etcd.service"');
const unitPath = folderPath.regex(
  new RegExp(`(^|/)${UNIT}`),
  'a file named like a systemd unit, e.g. "units/etcd.service"',
);

/** The features of a zone file that need optional programs in the image. */
export const IMAGE_FEATURES = ['monitoring', 'signIn'] as const;
export type ImageFeature = (typeof IMAGE_FEATURES)[number];

const fileSchema = z
  .strictObject({
    to: absolutePath.meta({
      description:
        "The absolute path on the machine. For a file it includes the file's name; a folder's contents go into it.",
    }),
    mode: mode.optional().meta({
      description:
        'Octal permissions, in quotes. Default: "0755" if the source is executable, otherwise "0644".',
    }),
    path: folderPath
      .optional()
      .meta({ description: 'A file or folder to copy, relative to the recipe folder.' }),
    url: z
      .url({ protocol: /^https?$/, error: 'an http or https URL' })
      .optional()
      .meta({ description: 'An HTTP or HTTPS URL to download. Requires "sha256".' }),
    sha256: patternSchema(/^[0-9a-f]{64}$/, '64 lower-case hexadecimal digits')
      .optional()
      .meta({ description: 'The SHA-256 of the file at "url", in lower-case hexadecimal.' }),
    tool: patternSchema(/^[a-z0-9][a-z0-9-]*$/, 'the name of a tool that zonewright provides, e.g. "etcd"')
      .optional()
      .meta({
        description:
          'The name of a tool that zonewright provides at a pinned version, such as "etcd". "zonewright-agents" is the folder of the agents that run on machines.',
      }),
    for: z.enum(IMAGE_FEATURES).optional().meta({
      description:
        'Include the file only in images for zones that enable this feature. Default: include it in every image.',
    }),
  })
  .refine((file) => [file.path, file.url, file.tool].filter((source) => source !== undefined).length === 1, {
    error: 'exactly one of path, url, tool',
  })
  .refine((file) => (file.url === undefined) === (file.sha256 === undefined), {
    error: '"url" and "sha256" together, or neither',
    path: ['sha256'],
  });

const architecture = z.enum(['x86_64', 'arm64']).default('x86_64').meta({
  description: 'The CPU architecture of the image and its tools. Default: x86_64.',
});

const unitSchema = z.strictObject({
  path: unitPath.meta({
    description: "The unit file, relative to the recipe folder. Its file name is the unit's name.",
  }),
  enable: z.boolean().default(false).meta({ description: 'Start the unit at boot. Default: false.' }),
});

/**
 * The contents of an image. The archive includes this as `recipe.json`, so the builder reads exactly what was
 * validated.
 */
export const recipeSchema = z.strictObject({
  name: patternSchema(
    /^[a-z][a-z0-9-]{0,39}$/,
    'lower-case letters, digits and dashes, at most 40, beginning with a letter',
  ).meta({
    description:
      'The name of the recipe, used in the names and tags of its images. Required unless the recipe has "extends".',
  }),
  source: z
    .strictObject({
      image: z
        .string()
        .min(3)
        .max(128)
        .meta({ description: 'An AMI id, the name of an image in this account, or owner/name.' }),
    })
    .optional()
    .meta({
      description:
        'The AMI to start from. Default: "sourceImage" in the context, or else the official Debian 12 image.',
    }),
  architecture,
  instanceType: patternSchema(/^[a-z0-9-]+\.[a-z0-9-]+$/, 'an instance type, e.g. "m6i.large"').meta({
    description:
      'The EC2 instance type used to build the image and to boot-test it. Required unless the recipe has "extends".',
  }),
  rootVolume: rootVolume.optional().meta({
    description:
      'The root volume of the EC2 instance that builds the image, and therefore of the image. Default: as in the source image.',
  }),
  options: z
    .strictObject({
      encrypted: z
        .boolean()
        .default(true)
        .meta({ description: "Encrypt the image's EBS snapshots. Default: true." }),
      imdsV2Only: z
        .boolean()
        .default(true)
        .meta({ description: 'Make instances of the image require IMDSv2. Default: true.' }),
    })
    .prefault({})
    .meta({ description: 'Security settings of the image.' }),
  proxy: httpProxySchema.optional().meta({
    description:
      'An HTTP proxy for apt and the install script on the EC2 instance that builds the image. It is not stored in the image. Default: none.',
  }),
  packages: z
    .array(patternSchema(/^[a-z0-9][a-z0-9.+-]+$/, 'the name of a Debian package'))
    .default([])
    .meta({ description: 'Debian packages to install if they are missing. Default: none.' }),
  files: z.array(fileSchema).default([]).meta({
    description:
      'Files to put into the image, owned by root. Each has exactly one of "path", "url" and "tool". Default: none.',
  }),
  units: z.array(unitSchema).default([]).meta({ description: 'systemd units to install. Default: none.' }),
  install: folderPath.optional().meta({
    description:
      'A script in the recipe folder. It runs last, as root, in the folder where the build files are unpacked. Default: none.',
  }),
  test: z
    .strictObject({
      units: z
        .array(unitName)
        .default([])
        .meta({ description: 'systemd units that must be active. Default: none.' }),
      commands: z
        .array(
          z.strictObject({
            run: z.string().min(1).meta({ description: 'The command line to run.' }),
            expect: z.string().min(1).optional().meta({
              description:
                'Text that its output must contain. "${KUBERNETES_VERSION}" stands for the Kubernetes version. Default: any output.',
            }),
          }),
        )
        .default([])
        .meta({ description: 'Commands that must exit with 0. Default: none.' }),
    })
    .prefault({})
    .meta({
      description:
        'Checks on a machine booted from the new image. The image is marked as verified only if all pass.',
    }),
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
        'Extend the built-in recipe. Packages, files, units and tests are added to it, "install" runs after its script, and other keys replace its values. Default: a standalone recipe.',
    }),
  kubernetes: supportedKubernetesVersion.optional().meta({
    description:
      'The version of the Kubernetes programs. A zone file and --kubernetes override it. Default: the version that zonewright pins.',
  }),
});

export type Recipe = z.output<typeof recipeSchema>;
export type RecipeFile = Recipe['files'][number];

/** The first group of `version` in what the boot test expects of `<program> --version`. */
const testedVersion = (
  { test }: Pick<Recipe, 'test'>,
  program: string,
  version: RegExp,
): string | undefined =>
  test.commands
    .filter(({ run }) => `/${run}`.endsWith(`/${program} --version`))
    .flatMap(({ expect = '' }) => version.exec(expect)?.[1] ?? [])[0];

/** The minor version, such as `1.36`, that the boot test expects of the kubelet; `undefined` if it tests none. */
export const testedKubernetesVersion = (recipe: Pick<Recipe, 'test'>): string | undefined =>
  testedVersion(recipe, 'kubelet', /\bv?(1\.\d+)/);

/** The full version, such as `1.36.3`, that the boot test expects of the kubelet, if it is that exact. */
export const testedKubernetesPatch = (recipe: Pick<Recipe, 'test'>): string | undefined =>
  testedVersion(recipe, 'kubelet', /\bv?(1\.\d+\.\d+)/);

/** The minor version, such as `3.7`, that the boot test expects of etcd; `undefined` if it tests none. */
export const testedEtcdVersion = (recipe: Pick<Recipe, 'test'>): string | undefined =>
  testedVersion(recipe, 'etcd', /\b(\d+\.\d+)/);

/**
 * Reads a recipe's file references leniently, so that they can be checked even if the rest of the recipe is invalid.
 */
export const recipeSources = z
  .object({
    files: z.array(fileSchema.nullable().catch(null)).catch([]),
    units: z.array(unitSchema.nullable().catch(null)).catch([]),
    install: folderPath.optional().catch(undefined),
  })
  .catch({ files: [], units: [], install: undefined });

export type RecipeSources = z.output<typeof recipeSources>;
