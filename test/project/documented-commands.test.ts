/** The commands in the docs and in rarely run slow tests must be valid CLI commands. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import type { Command } from 'commander';
import { buildProgram } from '../../clients/cli/program.ts';

const root = dirname(dirname(import.meta.dirname));
const PAGES = ['README.md', 'CONTRIBUTING.md', 'docs/**/*.md', 'examples/**/*.md'];

/** Extracts commands on their own line or in inline code. Markdown tables escape `|`. */
function commandsIn(page: string): string[] {
  const inSentences = page.matchAll(/`(?:npx )?zonewright ([^`]+)`/g);
  const ownLines = page.matchAll(/^ *(?:\$ )?(?:npx )?zonewright (.+?)(?: {2,}#.*)?$/gm);
  return [...inSentences, ...ownLines].map(([, words = '']) => words.replaceAll(String.raw`\|`, '|'));
}

/** Returns what is wrong with a command, if anything. `a|b` lists alternatives, and `[…]` marks optional words. */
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
    const option = command.options.find(({ long }) => long === name);
    if (option === undefined) return `"${command.name()}" has no option "${name}"`;
    if (!option.isBoolean() && value === undefined && !option.optional) rest.shift();
  }
  return undefined;
}

test('every command in the docs is valid', () => {
  const program = buildProgram();
  const documented = globSync(PAGES, { cwd: root }).flatMap((page) =>
    commandsIn(readFileSync(join(root, page), 'utf8')).map((text) => ({ page, text })),
  );
  assert.ok(documented.length > 30, `only ${documented.length} found`);
  const wrong = documented
    .map(({ page, text }) => ({ page, text, fault: problemOf(program, text) }))
    .filter(({ fault }) => fault !== undefined);
  assert.deepEqual(wrong, []);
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
