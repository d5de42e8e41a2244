/** Builds from a Go module of ours: `go/<module>/go.mod` pins it and `go.sum` verifies all that it pulls in. */
import { readFileSync, renameSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cacheRoot } from './cache-folder.ts';
import { type Download, type Kitchen, type Parcel, WAITING } from './tool.ts';
import { Turns } from './turns.ts';

/** Linking and the largest packages keep one processor busy: the other works for the next tool. */
const builds = new Turns(2);
/** Programs that a sandbox starts with are built from one module: what they share is compiled once. */
export const SANDBOX = 'sandbox';

export interface GoRecipe {
  readonly name: string;
  readonly version: string;
  /** Folder of the module below `go/`; the name without it. */
  readonly module?: string;
  /**
   * File to make, and the package it is built from. `./<name>` is a program of ours, that takes from a project only the
   * packages that are used.
   */
  readonly binaries: Readonly<Record<string, string>>;
  /** Values for the linker's `-X`, by variable. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Build tags, by which a project leaves parts out. */
  readonly tags?: readonly string[];
  /** The official release for this computer, where its checksum is known. */
  readonly downloads?: readonly Download[] | undefined;
  /** That building it usually keeps one processor busy. */
  readonly seconds: number;
}

export function goParcel(recipe: GoRecipe): Parcel {
  const goModule = recipe.module ?? recipe.name;
  const module = join(import.meta.dirname, 'go', goModule);
  const programs = Object.values(recipe.binaries).filter((path) => path.startsWith('./'));
  const flags = linkerFlags(recipe.variables ?? {});
  return {
    name: recipe.name,
    version: recipe.version,
    goModule,
    seconds: recipe.seconds,
    downloads: recipe.downloads ?? [],
    ingredients: async () => [
      readFileSync(join(module, 'go.mod'), 'utf8'),
      readFileSync(join(module, 'go.sum'), 'utf8'),
      ...programs.map((path) => readFileSync(join(module, path, 'main.go'), 'utf8')),
      flags,
      ...(recipe.tags ?? []),
      ...Object.entries(recipe.binaries).flat(),
    ],
    make: (folder, kitchen) => build(recipe, module, flags, folder, kitchen),
  };
}

const linkerFlags = (variables: Readonly<Record<string, string>>): string =>
  ['-s', '-w', ...Object.entries(variables).map(([name, value]) => `-X ${name}=${value}`)].join(' ');

async function build(
  recipe: GoRecipe,
  module: string,
  linker: string,
  folder: string,
  kitchen: Kitchen,
): Promise<void> {
  const go = await kitchen.need('go');
  const options = { cwd: module, env: goEnvironment() };
  await kitchen.run(go, ['mod', 'download'], { ...options, message: 'downloading Go modules' });
  const flags = [
    ...['-mod=readonly', '-trimpath', '-buildvcs=false', '-ldflags', linker, '-o', `${folder}/`],
    // What only a debugger reads, and the linker leaves out, costs a tenth of the time.
    '-gcflags=all=-dwarf=false',
    ...(recipe.tags ? ['-tags', recipe.tags.join()] : []),
  ];
  const packages = Object.values(recipe.binaries);
  kitchen.say(WAITING);
  await builds.take(() =>
    kitchen.run(go, ['build', ...flags, ...packages], { ...options, message: 'building with Go' }),
  );
  for (const [file, path] of Object.entries(recipe.binaries)) {
    // Go calls a program after its folder, without the version.
    const built = join(folder, basename(path.replace(/\/v\d+$/, '')));
    if (built !== join(folder, file)) renameSync(built, join(folder, file));
  }
}

/** Where modules lie once they are downloaded, each as `<path>@<version>`. */
export const moduleFolder = (): string => join(cacheRoot(), 'go', 'mod');

/** GOPROXY and GOSUMDB stay the user's; go.sum verifies in any case. */
const goEnvironment = (): Record<string, string> => ({
  CGO_ENABLED: '0',
  // Collecting its garbage takes a tenth of the compiler's time; only the largest packages come near the limit.
  GOGC: '400',
  GOMEMLIMIT: '1GiB',
  GOFLAGS: '-modcacherw',
  GOWORK: 'off',
  GOTOOLCHAIN: 'local',
  GOMODCACHE: moduleFolder(),
  GOCACHE: join(cacheRoot(), 'go', 'build'),
});
