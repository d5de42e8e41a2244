/** Which files a test file depends on. All paths are relative to the checkout. */
import { hash } from 'node:crypto';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path/posix';

const FIXTURE = /^(test\/(?!runner\/)|docs\/pictures\/|sandbox\/hollow-zone\/)/;
const PRODUCT = '{activities,agents,clients,domain,machine,planning,sandbox,workers,workflows}/**/*.ts';

const importsOf = (root: string, path: string, text: string): string[] =>
  [...text.matchAll(/ from '(\.[^']+\.ts)';$/gm)]
    .map(([, imported = '']) => join(dirname(path), imported))
    .filter((imported) => existsSync(join(root, imported)));

/** The text of a test file and of all fixtures that it imports, by path. */
export function readWithFixtures(root: string, file: string): Map<string, string> {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  const texts = new Map([[file, read(file)]]);
  for (const [path, text] of texts)
    for (const imported of importsOf(root, path, text))
      if (FIXTURE.test(imported) && !texts.has(imported)) texts.set(imported, read(imported));
  return texts;
}

/** What a machine is made of, and the sandbox that runs it. */
const IMAGE_AND_SANDBOX = '{machine,sandbox,examples/images,agents/join}/**/*.*';
/** The inputs that neither a test's imports nor its name reveal. */
const FURTHER_INPUTS: Readonly<Record<string, string>> = {
  'test/system/real-kernel.test.ts': IMAGE_AND_SANDBOX,
  'test/system/stock-host.test.ts': IMAGE_AND_SANDBOX,
};

const wordsOf = (path: string): string[] => path.split(/\W/).map((word) => word.replace(/s$/, ''));
const productFiles = new Map<string, string[]>();

/**
 * The files that a test is about: itself, its fixtures, the modules that those import, and the modules whose path has every
 * word of its name. The last covers tests that only run commands. Following all imports would lead every test everywhere.
 */
export function inputsOf(root: string, file: string): string[] {
  const imported = [...readWithFixtures(root, file)].flatMap(([path, text]) => importsOf(root, path, text));
  const all = productFiles.get(root) ?? globSync(PRODUCT, { cwd: root });
  productFiles.set(root, all);
  const subject = wordsOf(basename(file, '.test.ts'));
  const named = all.filter((path) => subject.every((word) => wordsOf(path).includes(word)));
  const further = globSync(FURTHER_INPUTS[file] ?? [], { cwd: root });
  return [...new Set([file, ...imported, ...named, ...further])].toSorted();
}

export const hashInputs = (root: string, file: string): string =>
  hash(
    'sha256',
    inputsOf(root, file)
      .map((path) => readFileSync(join(root, path), 'utf8'))
      .join('\0'),
  );
