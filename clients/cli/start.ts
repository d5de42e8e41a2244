/**
 * `npm start`: from a fresh clone to a zone that has been through its life: made, served, rolled under load, backed up,
 * joined and left by workers. With `--once` everything is taken down again; a lost request ends it with 1.
 */
import { join } from 'node:path';
import type { Command } from 'commander';
import type { ZoneManifest } from '../../domain/zone/manifest.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import type { ExitCode } from '../../connections/errors.ts';
import { duration, verb } from '../terminal/output.ts';
import type { Output } from '../terminal/output.ts';
import { runCommand } from './run.ts';
import type { ToolName } from '../../toolchain/index.ts';
import { bringUp } from './sandbox.ts';
import type { RunCommand } from './story.ts';

interface StartCommandOptions {
  readonly once?: boolean;
  readonly zoneOnly?: boolean;
  readonly file: string;
}

const EXAMPLE = join(import.meta.dirname, '../../examples/zone.yaml');

/** @param build the whole program anew: what the story shows are commands as they are typed */
export function addStartCommand(program: Command, build: () => Command): void {
  program
    .command('start')
    .option('--once', 'take everything down again afterwards')
    .option('--file <zone-file>', 'the zone to create', EXAMPLE)
    .option('--zone-only', 'end once a pod of the zone answers')
    .description('bring the sandbox up, create a zone in it and show what can be done with it')
    .action(verb((output, options: StartCommandOptions) => start(output, options, build)));
}

async function start(output: Output, options: StartCommandOptions, build: () => Command): Promise<ExitCode> {
  const { once, file } = options;
  const began = performance.now();
  // Whatever context the person uses otherwise: this is about the sandbox.
  process.env['ZONEWRIGHT_CONTEXT'] = 'sandbox';
  const { readZoneSpec } = await import('../zones/read-spec.ts');
  const { recipeFolder } = await readZoneSpec(file); // a wrong file costs nothing
  await ensureUp(output, once, recipeFolder);
  try {
    return await show(output, options, build, () => duration(performance.now() - began));
  } finally {
    if (once === true) await takeDown(output);
  }
}

async function show(
  output: Output,
  { file, zoneOnly }: StartCommandOptions,
  build: () => Command,
  passed: () => string,
): Promise<ExitCode> {
  const { readState, sandboxHome } = await import('../../sandbox/state.ts');
  const { storyOf, tellStory, whatNext } = await import('./story.ts');
  const temporalUi = readState()?.temporalUi ?? '';
  output.progress(`Temporal UI: ${temporalUi}`);
  const there = await active(file);
  if (there !== undefined) {
    const { zone, domain, state, createdAt } = there;
    output.progress(whatNext(storyOf(there), temporalUi));
    output.result(
      { format: 'start/1', zone: { zone, domain, state, createdAt } },
      `${domain} is there already, since ${createdAt}`,
    );
    return EXIT.done;
  }
  const run: RunCommand = (heard, args) => runCommand(build(), args, heard);
  const created = await createExample(output, run, file);
  output.progress(
    `${created.code === EXIT.done ? 'a pod of the zone answered' : 'no pod answered'} after ${passed()}`,
  );
  const manifest = created.code === EXIT.done ? await active(file) : undefined;
  if (manifest === undefined || zoneOnly === true) {
    output.result({ format: 'start/1', zone: created.document ?? null }, created.text);
    return created.code;
  }
  const story = storyOf(manifest);
  const { code, results, load } = await tellStory(output, story, { home: sandboxHome(), run });
  output.progress(`${code === EXIT.done ? 'everything is shown' : 'it ended early'} after ${passed()}`);
  if (code === EXIT.done) output.progress(whatNext(story, temporalUi));
  const requests = load === undefined ? '' : `; ${load.sent} requests, ${load.failed} failed`;
  output.result(
    { format: 'start/1', zone: created.document, results, load: load ?? null },
    `${created.text}${requests}`,
  );
  return code;
}

/**
 * What has died of a sandbox is started again beside the rest; nothing that lives is taken down.
 *
 * @throws {ClientError} when `--once` would take down a sandbox that somebody else brought up
 * @throws {SandboxError} when it cannot be repaired, saying what to do
 */
async function ensureUp(
  output: Output,
  once: boolean | undefined,
  recipeFolder: string | undefined,
): Promise<void> {
  const { status } = await import('../../sandbox/status.ts');
  const { state, home, processes } = await status();
  if (once === true && processes.some(({ alive }) => alive)) {
    throw new ClientError(
      EXIT.refused,
      `Cannot start once: a sandbox is up in "${home}" and would be taken down`,
      {
        expectation:
          'none; "zonewright sandbox down" ends it, or set ZONEWRIGHT_SANDBOX_HOME to another folder',
      },
    );
  }
  if (state !== 'up') await bringUp(output, { recipeTools: await toolsOf(recipeFolder) });
}

/** Those that the zone's image is made of; its file asks for none of what only some zones have. */
async function toolsOf(recipeFolder: string | undefined): Promise<readonly ToolName[]> {
  if (recipeFolder === undefined) return [];
  const { readYamlFile } = await import('../yaml-file.ts');
  const { recipeSources } = await import('../../domain/recipe.ts');
  const { TOOLS } = await import('../../toolchain/index.ts');
  const { files } = recipeSources.parse(await readYamlFile(join(recipeFolder, 'recipe.yaml'), 'the recipe'));
  const named = new Set(
    files.flatMap((recipeFile) => (recipeFile?.for === undefined ? [recipeFile?.tool] : [])),
  );
  return (Object.keys(TOOLS) as ToolName[]).filter((name) => named.has(name));
}

/** The manifest of the file's zone, if it is up. */
async function active(file: string): Promise<ZoneManifest | undefined> {
  const { loadContext } = await import('../../connections/contexts.ts');
  const { withAws } = await import('../../connections/aws.ts');
  const { readManifest } = await import('../zones/manifests.ts');
  const { readZoneSpec } = await import('../zones/read-spec.ts');
  const { zoneName } = await import('../../domain/zone/spec.ts');
  const { spec } = await readZoneSpec(file);
  const context = loadContext();
  const manifest = await withAws(context, (aws) =>
    readManifest(aws, context.store.bucket, zoneName(spec.zone)),
  );
  return manifest?.state === 'active' ? manifest : undefined;
}

interface Created {
  readonly code: ExitCode;
  readonly document: unknown;
  readonly text: string;
}

async function createExample(output: Output, run: RunCommand, file: string): Promise<Created> {
  let result: Omit<Created, 'code'> = { document: undefined, text: '' };
  const heard: Output = { ...output, result: (document, text) => (result = { document, text }) };
  const code = await run(heard, ['zone', 'create', file, '--yes', '--reason', 'npm start']);
  return { code, ...result };
}

async function takeDown(output: Output): Promise<void> {
  const { down } = await import('../../sandbox/down.ts');
  const began = performance.now();
  await down();
  output.progress(`✓ sandbox down (${duration(performance.now() - began)})`);
}
