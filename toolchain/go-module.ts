/** Builds Go programs. `go/<module>/go.mod` pins their versions, and `go.sum` verifies everything that is downloaded. */
import { readFileSync, renameSync } from 'node:fs';
import { basename, join } from 'node:path';
import pLimit from 'p-limit';
import { cacheRoot } from './cache-folder.ts';
import { type BuildContext, type ToolPackage, PROGRESS_QUEUED } from './tool.ts';

/** Builds run one at a time. Two at once would each compile the dependencies that neither finds in Go's cache yet. */
const limitBuilds = pLimit(1);
/** The Go module shared by the programs that the sandbox needs at startup, so common dependencies compile once. */
export const SANDBOX_GO_MODULE = 'sandbox';
/** Nearly all that a Kubernetes program imports. The standard library, with its TLS and JSON code, stays optimized. */
export const UNOPTIMIZED_LIBRARIES: readonly string[] = [
  'k8s.io/...',
  'sigs.k8s.io/...',
  'github.com/...',
  'go.etcd.io/...',
  'go.opentelemetry.io/...',
  'google.golang.org/...',
];

export interface GoBuild {
  /** Output file → Go package. `./<name>` is our own `main` package, which omits unused features. */
  readonly binaries: Readonly<Record<string, string>>;
  /** Values to set with the linker's `-X` flag, keyed by Go variable. */
  readonly variables?: Readonly<Record<string, string>>;
  readonly tags?: readonly string[];
  /** Patterns of large packages that rarely run. They are compiled without optimization, which is much faster. */
  readonly unoptimized?: readonly string[];
  /** For a program with C code, which the host's compiler builds and links statically: a folder of headers, and archives. */
  readonly cgo?: { readonly includes: string; readonly libraries: readonly string[] };
}

export interface GoOptions extends GoBuild {
  readonly name: string;
  readonly version: string;
  /** Folder of the module below `go/`. Default: the name. */
  readonly module?: string;
  /** Typical CPU time of the build. */
  readonly seconds: number;
}

export interface GoPackage extends ToolPackage {
  readonly goModule: string;
}

/** @param root the folder that contains `go/` */
export function goPackage(options: GoOptions, root = import.meta.dirname): GoPackage {
  const goModule = options.module ?? options.name;
  const module = join(root, 'go', goModule);
  const ownPrograms = Object.values(options.binaries).filter((path) => path.startsWith('./'));
  const files = ['go.mod', 'go.sum', ...ownPrograms.map((path) => join(path, 'main.go'))];
  return {
    name: options.name,
    version: options.version,
    from: 'Go build',
    goModule,
    seconds: options.seconds,
    crossPlatform: true,
    cacheKey: async () => [
      ...files.map((file) => readFileSync(join(module, file), 'utf8')),
      JSON.stringify([options.binaries, options.variables, options.tags]),
    ],
    make: (folder, context) => buildGo(options, module, folder, context),
  };
}

/** Builds the programs of the module in the folder `module` into `folder`. */
export async function buildGo(
  build: GoBuild,
  module: string,
  folder: string,
  context: BuildContext,
): Promise<void> {
  const { binaries, tags, cgo } = build;
  const packages = Object.values(binaries);
  const common = ['-mod=readonly', '-buildvcs=false', ...(tags ? ['-tags', tags.join()] : [])];
  const env: Record<string, string> = cgo
    ? {
        CGO_ENABLED: '1',
        CGO_CFLAGS: `-O2 -I${cgo.includes}`,
        CGO_LDFLAGS: [...cgo.libraries, '-static'].join(' '),
        PKG_CONFIG: 'true',
      }
    : {};
  // Unlike `go mod download`, this fetches only the modules that these programs import.
  await runGo(
    ['list', ...common, '-deps', '-f', '{{""}}', ...packages],
    module,
    context,
    'downloading Go modules',
    env,
  );
  const flags = [...compilerFlags(build), '-o', `${folder}/`];
  context.report(PROGRESS_QUEUED);
  await limitBuilds(() =>
    runGo(['build', ...common, ...flags, ...packages], module, context, 'building with Go', env),
  );
  for (const [file, path] of Object.entries(binaries)) {
    // Go names a program after its folder, without the major version.
    const built = join(folder, basename(path.replace(/\/v\d+$/, '')));
    if (built !== join(folder, file)) renameSync(built, join(folder, file));
  }
}

/** Like `buildGo`, but each program holds the tests of its package. */
export async function buildGoTests(
  build: Omit<GoBuild, 'tags'>,
  module: string,
  folder: string,
  context: BuildContext,
): Promise<void> {
  const command = ['test', '-c', '-vet=off', '-mod=readonly', '-buildvcs=false', ...compilerFlags(build)];
  for (const [file, path] of Object.entries(build.binaries))
    await limitBuilds(() =>
      runGo([...command, '-o', join(folder, file), path], module, context, 'building with Go'),
    );
}

function compilerFlags({ variables = {}, unoptimized = [] }: GoBuild): string[] {
  const linker = ['-s', '-w', ...Object.entries(variables).map(([name, value]) => `-X ${name}=${value}`)];
  return [
    '-trimpath',
    // Debug information takes a tenth of the compile time, and the linker drops it anyway.
    '-gcflags=all=-dwarf=false',
    ...unoptimized.map((pattern) => `-gcflags=${pattern}=-dwarf=false -N -l`),
    '-ldflags',
    linker.join(' '),
  ];
}

/** The Go module cache. Each module is in `<path>@<version>`. */
export const goModuleCacheFolder = (): string => join(cacheRoot(), 'go', 'mod');

/** Runs `go` for the context's platform. The user's GOPROXY and GOSUMDB still apply. */
export async function runGo(
  args: readonly string[],
  cwd: string,
  context: BuildContext,
  message: string,
  moreEnv: Readonly<Record<string, string>> = {},
): Promise<string> {
  const env = {
    CGO_ENABLED: '0',
    GOOS: context.platform.os,
    GOARCH: context.platform.arch,
    // Garbage collection takes a tenth of the compiler's time; only the largest packages come near the limit.
    GOGC: '400',
    GOMEMLIMIT: '1GiB',
    GOFLAGS: '-modcacherw',
    GOWORK: 'off',
    GOTOOLCHAIN: 'local',
    GOMODCACHE: goModuleCacheFolder(),
    GOCACHE: join(cacheRoot(), 'go', 'build'),
    ...moreEnv,
  };
  return context.run(await context.obtainDependency('go'), args, { cwd, env, message });
}
