/** The lint rules. The import rules and the folders of the architecture diagram come from `LAYERS`. */

interface Layer {
  /** The layers that it may import, or single paths in them. `bin` finds the installation's own files. */
  readonly imports: readonly string[];
  /** The layers from which it may import only types. */
  readonly types?: readonly string[];
  /** The only npm packages and Node modules that it may import. Default: all. */
  readonly packages?: readonly string[];
}

const S3_CLIENT = 'connections/backups/s3-client.ts';
/** Plumbing that every layer with I/O may use. */
const PLUMBING = 'connections/{atomic-write,dispatchers,retry,tcp}.ts';

/** The product's folders from top to bottom. A layer imports only layers below it. */
export const LAYERS: Readonly<Record<string, Layer>> = {
  clients: {
    imports: ['planning', 'connections', 'machine', 'toolchain', 'domain', 'bin'],
    types: ['workflows'],
  },
  workers: {
    imports: [
      'workflows',
      'planning',
      'activities',
      'agents',
      'connections',
      'machine',
      'toolchain',
      'domain',
      'bin',
    ],
  },
  sandbox: {
    imports: [PLUMBING, 'connections/{pagination,x509}.ts', 'machine', 'toolchain', 'domain', 'bin'],
  },
  workflows: {
    imports: ['domain'],
    types: ['activities'],
    packages: ['@temporalio/workflow', '@temporalio/common', 'zod'],
  },
  planning: { imports: ['connections', 'machine', 'toolchain', 'domain', 'bin'] },
  activities: {
    imports: [
      PLUMBING,
      'connections/{backups,state}/*',
      'connections/{ec2-readers,free-port,multipart-upload,pagination,tls-server-name,x509}.ts',
      'machine',
      'domain',
    ],
  },
  agents: { imports: [PLUMBING, S3_CLIENT, 'domain'], types: ['machine'] },
  toolchain: { imports: [PLUMBING, 'connections/transfers.ts', 'domain'] },
  connections: { imports: ['domain'] },
  machine: { imports: ['domain'], packages: ['node:fs', 'zod', 'yaml'] },
  domain: { imports: [], packages: ['zod', 'yaml', 'ipaddr.js', 'shlex', '@aws-crypto/sha256-js'] },
};

interface Scope {
  /** A glob that begins with the layer's folder. */
  readonly files: string;
  /** What these files may import in addition to their layer's imports. */
  readonly allow?: readonly string[];
  readonly deny?: readonly [path: RegExp, message: string, importNames?: string[]];
}

const API_CLIENTS = 'cloud/ holds API clients and must not import the activities that use them.';
const PATCH_TABLE = 'workflows/patches.ts';

/** Rules inside a layer. Only the last entry that matches a file applies, so an entry without `deny` is an exemption. */
const SCOPES: readonly Scope[] = [
  {
    files: 'clients/**',
    deny: [/^\.\.\/(cli|slack)\//, 'Shared client code must not import cli/ or slack/. Move it to runs/.'],
  },
  {
    files: 'clients/cli/**',
    allow: ['sandbox'],
    deny: [/^(\.\.\/)+slack\//, 'The CLI may only start the Slack bot. Shared code belongs in runs/.'],
  },
  // This is workflow code, which runs in a team's workers.
  { files: 'clients/library/workflow.ts', allow: ['workflows/runtime/terminated-child.ts'] },
  // A hollow zone has no machines, so it runs their programs itself.
  { files: 'sandbox/hollow-zone/*', allow: ['activities', 'agents', 'connections'] },
  {
    files: 'workflows/**',
    deny: [
      /^\.\.\/(environment|etcd|image|lock|node|pki|recovery|service|zone)\//,
      'Code that workflows of different folders share belongs in runtime/ or shared/.',
    ],
  },
  {
    files:
      'workflows/{zone/create-zone,zone/update-zone,zone/update-borders,zone/migrate-zone,etcd/etcd-restore,etcd/restore-directors}.ts',
    deny: [
      /^\.\.\/(environment|etcd|image|lock|pki|recovery|service|zone)\//,
      'These workflows join or replace machines, so they may import node/, but no other workflow folder.',
    ],
  },
  { files: PATCH_TABLE },
  {
    files: 'planning/**',
    deny: [/connections\/errors\.ts$/, 'Exit codes belong to the CLI. Throw a ClientError.', ['EXIT']],
  },
  {
    files: 'activities/*/**',
    deny: [/-mutations\.ts$/, 'Only workflows call a mutation, because they pass it their lease.'],
  },
  { files: 'activities/**/*-mutations.ts' },
  {
    files: 'activities/**/*-queries.ts',
    deny: [/-(mutations|handlers?)\.ts$/, 'Queries change nothing, so they import no mutation or handler.'],
  },
  { files: 'activities/cloud/*', deny: [/^\.\.\/[a-z]+\//, API_CLIENTS] },
  { files: 'activities/cloud/*/*', deny: [/^\.\.\/\.\.\/[a-z]+\//, API_CLIENTS] },
  {
    files: 'agents/**',
    deny: [
      /^\.\.\/(credentials|https|join|presence|router)\//,
      'Agents are separate programs. Shared code belongs in host/, discovery/ or configs/.',
    ],
  },
  { files: S3_CLIENT },
  { files: 'domain/**', deny: [/^(\.\.?\/)+plans\//, 'The planners are above the rest of domain/.'] },
  { files: 'domain/plans/**' },
];

/** An override replaces the options of an earlier override, so each scope repeats the patterns of its layer. */
function importRules({ files, allow = [], deny }: Scope): object {
  const [layer = ''] = files.split('/');
  const { imports, types = [], packages } = LAYERS[layer]!;
  const allowed = [layer, ...imports, ...allow];
  const patterns = [...Object.keys(LAYERS), 'bin', 'bench', 'docs', 'schema', 'test']
    .filter((folder) => !allowed.includes(folder))
    .map((folder): object => {
      const regex = `^(\\.\\./)+${folder}/`;
      const paths = allowed.filter((path) => path.startsWith(`${folder}/`));
      if (paths.length > 0) {
        const group = [`**/${folder}/**`, ...paths.map((path) => `!**/${path}`)];
        return { group, message: `Of ${folder}/, ${layer}/ may import only ${paths.join(' and ')}.` };
      }
      return types.includes(folder)
        ? { regex, allowTypeImports: true, message: `${layer}/ may import only the types of ${folder}/.` }
        : { regex, message: `${layer}/ must not import ${folder}/. See docs/develop/architecture.md.` };
    });
  if (deny) {
    const [path, message, importNames] = deny;
    patterns.push({ regex: path.source, message, importNames });
  }
  if (layer === 'workflows' && files !== PATCH_TABLE) {
    const message = `Add the patch to ${PATCH_TABLE}, and call its isPatched().`;
    patterns.push({ regex: '^@temporalio/workflow$', importNames: ['patched', 'deprecatePatch'], message });
  }
  if (layer !== 'sandbox' && files !== S3_CLIENT) {
    const message = `Call createS3Client() of ${S3_CLIENT}.`;
    patterns.push({
      regex: '^@aws-sdk/client-s3$',
      importNames: ['S3Client', 'S3'],
      allowTypeImports: true,
      message,
    });
  }
  // This pattern comes last, because oxlint stops at the first pattern that exempts a path.
  if (packages) {
    const group = ['**', '!./**', '!../**', ...packages.map((name) => `!${name}`)];
    patterns.push({ group, message: `${layer}/ is deterministic: it may use only ${packages.join(', ')}.` });
  }
  return { files: [files], rules: { 'no-restricted-imports': ['error', { patterns }] } };
}

// oxlint-disable-next-line import/no-default-export -- oxlint requires it
export default {
  plugins: ['typescript', 'import', 'promise', 'oxc', 'unicorn'],
  categories: { correctness: 'error' },
  env: { node: true, es2024: true },
  ignorePatterns: ['dist', 'test/fixtures/releases'],
  rules: {
    'typescript/no-floating-promises': [
      'error',
      {
        allowForKnownSafeCalls: [
          {
            from: 'package',
            package: 'node:test',
            name: ['test', 'it', 'suite', 'describe', 'before', 'after', 'beforeEach', 'afterEach'],
          },
        ],
      },
    ],
    'typescript/no-misused-promises': ['error', { checksVoidReturn: false }],
    'typescript/only-throw-error': 'error',
    'typescript/no-explicit-any': 'error',
    'typescript/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
    'import/no-default-export': 'error',
    'import/no-cycle': ['error', { ignoreTypes: false }],
    'typescript/no-redundant-type-constituents': 'off',
    'typescript/no-base-to-string': 'off',
    'typescript/await-thenable': 'off',
    // It forbids `void (await call())`, which waits for a call and drops its result.
    'typescript/no-meaningless-void-operator': 'off',
    'unicorn/prefer-string-starts-ends-with': 'off',
    'typescript/restrict-template-expressions': [
      'error',
      { allowNumber: true, allowNullish: true, allowAny: true, allowBoolean: true, allowArray: true },
    ],
    'unicorn/no-thenable': 'off',
    'promise/no-callback-in-promise': 'off',
    'typescript/no-useless-default-assignment': 'off',
    eqeqeq: 'error',
    'no-var': 'error',
    'prefer-const': 'error',
  },
  overrides: [
    { files: ['**/*.mjs'], rules: { 'typescript/restrict-template-expressions': 'off' } },
    {
      files: ['domain/**/*.ts', 'machine/**/*.ts'],
      rules: {
        'no-restricted-globals': [
          'error',
          { name: 'process', message: 'Pure code must not read the process. Pass the value as an argument.' },
          { name: 'Buffer', message: 'Buffer is not available in workflows.' },
          { name: 'console', message: 'Pure code must not print. Return the text to the caller.' },
          { name: 'fetch', message: 'Pure code must not make network requests.' },
          { name: 'setTimeout', message: 'Pure code must not use timers.' },
        ],
      },
    },
    // Code that cannot wait for a promise cannot do I/O through an argument either. Planners read `PlanSources`.
    {
      files: ['domain/**', 'machine/**'],
      excludeFiles: ['domain/plans/**'],
      rules: { 'oxc/no-async-await': 'error', 'no-restricted-properties': ['error', { property: 'then' }] },
    },
    ...Object.keys(LAYERS).map((layer) => importRules({ files: `${layer}/**` })),
    ...SCOPES.map(importRules),
  ],
};
