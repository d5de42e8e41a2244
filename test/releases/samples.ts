/** Real samples of a release: workflow inputs, user files and `--json` outputs. */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { operations } from '../../domain/operations.ts';
import { sorted } from './surface.ts';

/** Texts by their path below a release's folder. */
export type Samples = Record<string, string>;

const asJson = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

interface StartedEvent {
  readonly workflowExecutionStartedEventAttributes: {
    readonly workflowType: { readonly name: string };
    readonly input: { readonly payloads: readonly [{ readonly data: string }] };
  };
}

/** The input with which the release's clients started each operation in a folder of recorded histories. */
export function inputSamples(histories: string): Samples {
  const samples: Samples = {};
  for (const file of globSync('*-completed.json', { cwd: histories })) {
    const { events } = JSON.parse(readFileSync(join(histories, file), 'utf8')) as { events: [StartedEvent] };
    const { workflowType, input } = events[0].workflowExecutionStartedEventAttributes;
    if (!(workflowType.name in operations)) continue;
    const text = Buffer.from(input.payloads[0].data, 'base64').toString();
    const withoutCheckout = text.replaceAll(/"\/[^"]*?\/examples\//g, '"examples/');
    samples[`inputs/${workflowType.name}.json`] = asJson(JSON.parse(withoutCheckout));
  }
  return samples;
}

interface Schema {
  safeParse(value: unknown): { readonly success: boolean };
}

/** Each YAML file and each YAML block of the docs that one of the release's own schemas accepts, filed by that schema's name. */
export function fileSamples(checkout: string, schemas: Readonly<Record<string, Schema>>): Samples {
  const samples: Samples = {};
  for (const [name, text] of yamlTexts(checkout)) {
    const [document, ...others] = parseAllDocuments(text, { merge: true, logLevel: 'silent' });
    if (document === undefined || others.length > 0 || document.errors.length > 0) continue;
    const value: unknown = document.toJS();
    const kind = Object.keys(schemas).find((one) => schemas[one]?.safeParse(value).success);
    if (kind !== undefined) samples[`files/${kind}/${name.replaceAll('/', '-')}.yaml`] = text;
  }
  return samples;
}

function* yamlTexts(checkout: string): Generator<readonly [name: string, text: string]> {
  const read = (path: string): string => readFileSync(join(checkout, path), 'utf8');
  for (const path of globSync(['examples/**/*.{yaml,yml}', 'clients/*.yaml'], { cwd: checkout }))
    yield [path.replace(/\.ya?ml$/, ''), read(path)];
  for (const path of globSync(['README.md', 'docs/**/*.md'], { cwd: checkout })) {
    const blocks = [...read(path).matchAll(/^( *)```ya?ml\n(.*?)^\1```/gms)];
    for (const [index, [, indent = '', block = '']] of blocks.entries())
      yield [
        `${path.replace(/\.md$/, '')}-${index + 1}`,
        block.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
      ];
  }
}

export interface OutputSample {
  readonly args: readonly string[];
  readonly exitCode: number | null;
  readonly document: unknown;
}

/** Commands that need no server. */
const OFFLINE_COMMANDS: readonly string[] = [
  'context list',
  'context show',
  'context use example',
  'context use missing',
  'sandbox status',
  'completion bash',
];

const CONTEXT = {
  temporal: { address: 'temporal.example.com:7233', namespace: 'prod', tls: {} },
  aws: { region: 'eu-central-1' },
  store: { bucket: 'example-store' },
  environment: { name: 'prod', domain: 'prod.example.com' },
};

/** Writes one context below `home`, and returns the environment of a user who has only that and no sandbox. */
export function exampleUser(home: string): Record<string, string> {
  mkdirSync(join(home, 'contexts'), { recursive: true });
  writeFileSync(join(home, 'contexts/example.yaml'), JSON.stringify(CONTEXT));
  return {
    ZONEWRIGHT_HOME: home,
    ZONEWRIGHT_SANDBOX_HOME: join(home, 'sandbox'),
    ZONEWRIGHT_CONTEXT: 'example',
  };
}

/** What the release prints with `--json` for each command that needs no server, with local paths replaced. */
export function outputSamples(checkout: string): Samples {
  const home = mkdtempSync(join(tmpdir(), 'zonewright-outputs-'));
  try {
    const env = exampleUser(home);
    const places = { '<home>': home, '<node>': process.execPath, '<checkout>': checkout };
    const samples = OFFLINE_COMMANDS.map((command) => {
      const args = [...command.split(' '), '--json'];
      const main = join(checkout, 'clients/cli/main.ts');
      const { status, stdout } = spawnSync(process.execPath, [main, ...args], { env, encoding: 'utf8' });
      const text = Object.entries(places).reduce((all, [name, path]) => all.replaceAll(path, name), stdout);
      const sample: OutputSample = { args, exitCode: status, document: JSON.parse(text) };
      return [`outputs/${command.replaceAll(' ', '-')}.json`, asJson(sample)] as const;
    });
    return Object.fromEntries(samples);
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
}

/** The path and JSON type of every value in a document. */
export function fieldsOfValue(value: unknown, path: string = ''): string[] {
  if (Array.isArray(value))
    return sorted([`${path}: array`, ...value.flatMap((item) => fieldsOfValue(item, `${path}[]`))]);
  if (typeof value !== 'object' || value === null)
    return [`${path}: ${value === null ? 'null' : typeof value}`];
  return sorted(Object.entries(value).flatMap(([key, inner]) => fieldsOfValue(inner, `${path}.${key}`)));
}
