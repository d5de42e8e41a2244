/** The commands in the docs and in rarely run slow tests must be valid CLI commands. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import type { Command } from 'commander';
import { buildProgram } from '../../clients/cli/program.ts';

const root = dirname(dirname(import.meta.dirname));
const PAGES = ['README.md', 'CONTRIBUTING.md', 'SECURITY.md', 'docs/**/*.md', 'examples/**/*.md'];

/** Commands of the AWS CLI, the Temporal CLI, Node and etcd, whose names are also commands of zonewright. */
const OTHER_PROGRAMS =
  /^(aws (configure|iam|kms|sso|sts)\b|temporal (server|workflow)\b|node (--|\S+\.[cm]?[jt]s\b)|etcd --version)/;

/** Extracts commands on their own line of a code block or in inline code. Markdown tables escape `|`. */
function commandsIn(page: string): string[] {
  const inSentences = page.matchAll(/`(?:npx )?zonewright ([^`]+)`/g);
  const codeBlocks = page.match(/```.*?```/gs)?.join('\n') ?? '';
  const ownLines = codeBlocks.matchAll(/^ *(?:\$ )?(?:npx )?zonewright (.+?)(?: {2,}#.*)?$/gm);
  return [...inSentences, ...ownLines].map(([, words = '']) => words.replaceAll(String.raw`\|`, '|'));
}

/** Extracts inline code that begins with a command's name and leaves out `zonewright`, such as `zone update --plan`. */
function shortCommandsIn(program: Command, page: string): string[] {
  const names = new Set(program.commands.map((command) => command.name()));
  const prose = page.replaceAll(/```.*?```/gs, '');
  return [...prose.matchAll(/`([^`]+)`/g)]
    .map(([, words = '']) => words.replaceAll(String.raw`\|`, '|').replaceAll(/\s+/g, ' '))
    .filter((text) => names.has(text.split(' ')[0] ?? '') && !OTHER_PROGRAMS.test(text));
}

/**
 * Returns what is wrong with a command, if anything. `a|b` lists alternatives, `[…]` marks optional words, and `--keep-…`
 * stands for the options that begin so.
 */
function problemOf(program: Command, text: string): string | undefined {
  const words = text
    .replaceAll(/'[^']*'|"[^"]*"/g, 'TEXT')
    .replaceAll(/[[\]]/g, ' ')
    .split(/\s+/)
    .filter(Boolean);
  let at: readonly Command[] = [program];
  while (
    words[0] !== undefined &&
    at.every(({ commands }) => commands.length > 0) &&
    /^[a-z]/.test(words[0])
  ) {
    const names = (words.shift() ?? '').split('|');
    const found = names.map((name) => at[0]?.commands.find((command) => command.name() === name));
    if (found.includes(undefined)) return `no command "${names[found.indexOf(undefined)]}"`;
    at = found.filter((command) => command !== undefined);
  }
  return at.map((command) => problemOfArguments(command, words)).find((fault) => fault !== undefined);
}

function problemOfArguments(command: Command, words: readonly string[]): string | undefined {
  const rest = [...words];
  let places = command.registeredArguments.some(({ variadic }) => variadic)
    ? Infinity
    : command.registeredArguments.length;
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (['…', '|', '>', '--'].includes(word)) break;
    if (word === '--help') continue;
    if (!word.startsWith('--')) {
      if (--places < 0 && command.commands.length === 0) return `"${command.name()}" takes no "${word}"`;
      continue;
    }
    const [name = '', value] = word.split('=');
    const option = command.options.find(({ long = '' }) =>
      name.endsWith('…') ? long.startsWith(name.slice(0, -1)) : long === name,
    );
    if (option === undefined) return `"${command.name()}" has no option "${name}"`;
    if (!option.isBoolean() && value === undefined && !option.optional) rest.shift();
    if (option.variadic) while (/^\w/.test(rest[0] ?? '')) rest.shift();
  }
  return undefined;
}

test('every command in the docs is valid', () => {
  const program = buildProgram();
  const documented = globSync(PAGES, { cwd: root }).flatMap((page) => {
    const markdown = readFileSync(join(root, page), 'utf8');
    return [...commandsIn(markdown), ...shortCommandsIn(program, markdown)].map((text) => ({ page, text }));
  });
  assert.ok(documented.length > 300, `only ${documented.length} found`);
  const wrong = documented
    .map(({ page, text }) => ({ page, text, fault: problemOf(program, text) }))
    .filter(({ fault }) => fault !== undefined);
  assert.deepEqual(wrong, []);
});

// Other tests run these guides on machines.
for (const [heading, guide] of [
  ['Restore a kubeadm cluster', 'existing-cluster'],
  ['Patch, reboot or replace', 'node-roll'],
  ['A whole zone on AWS', 'aws'],
  ['A stuck roll', 'tutorial'],
] as const)
  test(`the README's example "${heading}" is an excerpt of its guide`, () => {
    const linesOf = (text: string): string[] =>
      text.split('\n').map((line) => line.replaceAll(/^\$ | {2,}#.*| --(yes|(region|kubeconfig) \S+)/g, ''));
    const readme = readFileSync(join(root, 'README.md'), 'utf8');
    const [, example] = new RegExp(`${heading}.*?\`\`\`\\w+\n(.*?)\n\`\`\``, 's').exec(readme)!;
    const known = linesOf(readFileSync(join(root, `docs/start/${guide}.md`), 'utf8'));
    assert.deepEqual(
      linesOf(example!).filter((line) => !known.includes(line)),
      [],
    );
  });

/** Extracts CLI calls that start with string literals. Computed arguments become `TEXT`, and a spread ends the call. */
function commandsCalled(code: string): string[] {
  const calls = code.matchAll(
    /\b(?:run|good|json|runCli|measured)\b[^('\n]*\(\[?\s*((?:[^()[\]']|'[^']*')+)/g,
  );
  return [...calls].flatMap(([, list = '']) => {
    const words = list
      .split(/,\s*/)
      .map((word) => word.trim())
      .filter(Boolean);
    const first = words.findIndex((word) => word.startsWith("'"));
    const spread = words.findIndex((word) => word.startsWith('...'));
    const args = words.slice(first, spread === -1 ? undefined : spread);
    return first === -1 ? [] : [args.map((word) => /^'(\S+)'$/.exec(word)?.[1] ?? 'TEXT').join(' ')];
  });
}

test('every command in the zone, system and operation tests and in the benchmarks is valid', () => {
  const program = buildProgram();
  const verbs = new Set(program.commands.map((command) => command.name()));
  const called = globSync(['test/{zone,system,operations}/**/*.ts', 'bench/**/*.ts'], { cwd: root }).flatMap(
    (file) =>
      commandsCalled(readFileSync(join(root, file), 'utf8'))
        .filter((text) => verbs.has(text.split(' ')[0] ?? ''))
        .map((text) => ({ file, text, fault: problemOf(program, text) })),
  );
  assert.ok(called.length > 80, `only ${called.length} found`);
  assert.deepEqual(
    called.filter(({ fault }) => fault !== undefined),
    [],
  );
});

test('the check detects unknown commands, unknown options and extra arguments', () => {
  const program = buildProgram();
  assert.match(problemOf(program, 'zone paint zone03') ?? '', /no command "paint"/);
  assert.match(problemOf(program, 'zone destroy zone03 --softly') ?? '', /no option "--softly"/);
  assert.match(problemOf(program, 'zone destroy zone03 zone04') ?? '', /takes no "zone04"/);
});

test('the check finds commands without the prefix, and leaves out those of other programs', () => {
  const page =
    'Run `zone migrate`, `aws sso login`, `node workers/main.ts` and `op\nlist` in the `zoneProxy`.';
  assert.deepEqual(shortCommandsIn(buildProgram(), page), ['zone migrate', 'op list']);
});
