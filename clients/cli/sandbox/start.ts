/**
 * `zonewright start` (`npm start`): the demo. It starts the sandbox and runs the six workflows in it, or the light demo if
 * the user is not root. With `--once` it takes everything down afterwards. A failed request makes it exit with 1.
 */
import { join } from 'node:path';
import { Option } from 'commander';
import { formatDuration } from '../../../domain/durations.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { CODE_ROOT } from '../../../bin/installation.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import type { ToolProgress } from '../../../toolchain/index.ts';
import type { LoadedZoneSpec } from '../../../planning/zones/read-spec.ts';
import { quoteShellWord } from '../shell/invocation.ts';
import type { Chapter } from './demo.ts';
import type { DemoNarrator, DemoCommandRunner } from './narrator.ts';
import { runCommand } from '../run.ts';
import { runInterruptible } from './commands.ts';

interface StartCommandOptions {
  readonly once?: boolean;
  readonly light?: boolean;
  readonly zoneOnly?: boolean;
  readonly verbose?: boolean;
  readonly file?: string;
  /** Set by the service `demo` of docker-compose.yml, whose user types commands outside the container. */
  readonly compose?: boolean;
}

interface Demo {
  readonly output: Output;
  readonly narrator: DemoNarrator;
  readonly options: StartCommandOptions;
  readonly light: boolean;
  readonly file: string;
  readonly read: LoadedZoneSpec;
  /** The context that the user has selected for their own commands. */
  readonly userContext: string | undefined;
}

const EXAMPLE = join(CODE_ROOT, 'examples/zone.yaml');

/**
 * The sandbox imitates AWS's delays, such as the 15 s until EC2 sees a new instance profile. The demo shortens them by this
 * factor.
 */
const AWS_SPEED = 5;

const NO_OTHER_SANDBOX =
  'no running sandbox; run "zonewright sandbox down", or set ZONEWRIGHT_SANDBOX_HOME to another folder';

/**
 * Adds the `start` command, which runs the demo.
 *
 * @param build returns a new command tree; the demo needs one for each command line that it runs
 */
export function addStartCommand(program: CliCommand, build: () => CliCommand): void {
  const run: DemoCommandRunner = (output, args) => runCommand(build(), args, output);
  program
    .command('start')
    .option('--once', 'stop the sandbox when the demo ends')
    .option('--light', 'run a shorter demo with simulated kubelets (default: only without root)')
    .option('--file <zone-file>', 'the zone to create (default: the example zone)')
    .option('--zone-only', 'stop once the zone is created')
    .option('--verbose', 'also print the plans and every step')
    .addOption(new Option('--compose').hideHelp())
    .description('run the demo: create a zone in a local sandbox and run six workflows on it')
    .example('start', 'Run the demo and leave the zone running')
    .example('start --once --verbose', 'Print every step, and clean up afterwards')
    .action(commandAction((output, options: StartCommandOptions) => start(output, options, run)));
}

async function start(
  output: Output,
  options: StartCommandOptions,
  run: DemoCommandRunner,
): Promise<ExitCode> {
  const { once = false, verbose = false, file = EXAMPLE } = options;
  const { DemoNarrator } = await import('./narrator.ts');
  const narrator = new DemoNarrator(output, { verbose, run });
  const { currentContextName, SANDBOX_CONTEXT_NAME } = await import('../../../connections/contexts.ts');
  const { readZoneSpec } = await import('../../../planning/zones/read-spec.ts');
  const userContext = currentContextName();
  process.env['ZONEWRIGHT_CONTEXT'] = SANDBOX_CONTEXT_NAME;
  // Validate the file before anything starts.
  const read = await readZoneSpec(file);
  const demo: Demo = {
    output,
    narrator,
    options,
    light: await wantsLightDemo(options),
    file,
    read,
    userContext,
  };
  try {
    await ensureUp(demo);
    try {
      return await (demo.light ? runLightDemo(demo) : runDemo(demo));
    } finally {
      if (once) await takeDown(narrator);
    }
  } finally {
    narrator.close();
  }
}

/** @throws {ClientError} if the options contradict each other, or the sandbox that is running */
async function wantsLightDemo({ light: asked, file }: StartCommandOptions): Promise<boolean> {
  const { sandboxHome } = await import('../../../sandbox/state.ts');
  const { isLightSandbox } = await import('../../../sandbox/up.ts');
  const light = asked ?? process.getuid?.() !== 0;
  if (light && file !== undefined)
    throw new ClientError('usage', `Cannot create the zone of "${file}": the light demo has no machines`, {
      expectation: 'the full demo; run it as root without --light, or omit --file',
    });
  if (isLightSandbox(sandboxHome()) === !light)
    throw new ClientError(
      'refused',
      `Cannot start this demo: a ${light ? 'full' : 'light'} sandbox is running in "${sandboxHome()}"`,
      { expectation: NO_OTHER_SANDBOX },
    );
  return light;
}

async function runLightDemo(demo: Demo): Promise<ExitCode> {
  const { narrator, options } = demo;
  const { readSandboxState, sandboxHome } = await import('../../../sandbox/state.ts');
  const { demoZoneOf } = await import('./demo.ts');
  const { composeNextSteps, howToGetFullDemo, lightChapters } = await import('./light-demo.ts');
  narrator.print(`Temporal UI: ${readSandboxState()?.temporalUi ?? ''}`);
  const manifest = await activeZone(demo.read);
  if (manifest === undefined)
    throw new ClientError('refused', 'Cannot run the light demo: its zone was destroyed', {
      expectation: NO_OTHER_SANDBOX,
    });
  if (options.zoneOnly === true || (await hasDemoService(manifest))) return showExistingZone(demo, manifest);
  const chapters = await lightChapters({
    narrator,
    zone: demoZoneOf(manifest),
    home: sandboxHome(),
    once: options.once === true,
  });
  const code = await runChapters(demo, manifest, summaryOf(manifest), chapters);
  if (options.compose !== true) narrator.print(`\n${howToGetFullDemo()}`);
  else if (code === EXIT.done) narrator.print(composeNextSteps(manifest.zone));
  return code;
}

const summaryOf = ({ zone, domain, state, createdAt }: ZoneManifest) => ({ zone, domain, state, createdAt });

async function showExistingZone(demo: Demo, manifest: ZoneManifest): Promise<ExitCode> {
  const { output } = demo;
  output.result(
    { format: 'start/1', zone: summaryOf(manifest) },
    `${manifest.domain} already exists (created ${manifest.createdAt})`,
  );
  await printHints(demo, manifest);
  return EXIT.done;
}

async function runDemo(demo: Demo): Promise<ExitCode> {
  const { output, narrator, options, file, read } = demo;
  const { readSandboxState, sandboxHome } = await import('../../../sandbox/state.ts');
  const { createDemoZone, demoZoneOf, fullChapters, indentLines } = await import('./demo.ts');
  narrator.print(`Temporal UI: ${readSandboxState()?.temporalUi ?? ''}`);
  const existing = await activeZone(read);
  if (existing !== undefined) return showExistingZone(demo, existing);
  const created = await createDemoZone(narrator, file);
  const manifest = created.code === EXIT.done ? await activeZone(read) : undefined;
  if (manifest !== undefined && options.zoneOnly !== true) narrator.print(indentLines(created.text));
  narrator.print(
    `  ${manifest === undefined ? 'the zone was not created' : 'the zone is ready'} after ${narrator.elapsed()}`,
  );
  if (manifest === undefined || options.zoneOnly === true) {
    output.result({ format: 'start/1', zone: created.document ?? null }, created.text);
    if (manifest !== undefined) await printHints(demo, manifest);
    return created.code;
  }
  return runChapters(demo, manifest, created.document, fullChapters(demoZoneOf(manifest), sandboxHome()));
}

/** @param zone the field `zone` of the JSON document */
async function runChapters(
  demo: Demo,
  manifest: ZoneManifest,
  zone: unknown,
  chapters: readonly Chapter[],
): Promise<ExitCode> {
  const { output, narrator } = demo;
  const { demoZoneOf, formatDemoSummary, runDemoOperations } = await import('./demo.ts');
  const outcome = await runDemoOperations(narrator, demoZoneOf(manifest), chapters);
  const { code, results, load = null, badReleaseLoad = null } = outcome;
  narrator.print(
    `\nThe demo ${code === EXIT.done ? 'finished' : 'stopped early'} after ${narrator.elapsed()}`,
  );
  output.result(
    { format: 'start/1', zone, results, load, badReleaseLoad },
    `${manifest.domain}: ${formatDemoSummary(outcome)}`,
  );
  if (code === EXIT.done) await printHints(demo, manifest);
  return code;
}

async function hasDemoService({ zone }: ZoneManifest): Promise<boolean> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { readZoneState } = await import('../../../planning/zones/zone-state.ts');
  const { DEMO_SERVICE } = await import('./demo.ts');
  return DEMO_SERVICE in (await readZoneState(loadContext(), zone)).recorded;
}

async function printHints(
  { narrator, options, light, userContext }: Demo,
  manifest: ZoneManifest,
): Promise<void> {
  if (options.once === true || options.compose === true) return;
  const { lightKubeconfig, readSandboxState, sandboxHome } = await import('../../../sandbox/state.ts');
  const { obtainToolByName } = await import('../../../toolchain/index.ts');
  const { formatDemoNextSteps, demoZoneOf } = await import('./demo.ts');
  const kubectl = light
    ? [await obtainToolByName('kubectl'), '--kubeconfig', lightKubeconfig(sandboxHome())]
    : undefined;
  narrator.print(
    formatDemoNextSteps(demoZoneOf(manifest), {
      temporalUi: readSandboxState()?.temporalUi ?? '',
      hasService: await hasDemoService(manifest),
      userContext,
      lightKubectl: kubectl?.map(quoteShellWord).join(' '),
    }),
  );
}

/**
 * Starts the sandbox, or restarts its dead processes. Running processes are left alone.
 *
 * @throws {ClientError} when `--once` would take down a sandbox that was already running
 * @throws {SandboxError} when the sandbox cannot be repaired
 */
async function ensureUp(demo: Demo): Promise<void> {
  const { narrator, options } = demo;
  const { getSandboxStatus } = await import('../../../sandbox/status.ts');
  const { assertHostRequirements, readLocalSystemInfo } = await import('../../../sandbox/preflight.ts');
  const { state, home, processes, sandbox } = await getSandboxStatus();
  const wasRunning = sandbox?.starting !== true && processes.some(({ alive }) => alive);
  if (options.once === true && wasRunning) {
    throw new ClientError(
      'refused',
      `Cannot use --once: it would stop the sandbox that is already running in "${home}"`,
      { expectation: NO_OTHER_SANDBOX },
    );
  }
  if (state === 'up') return;
  // Check the prerequisites first, to avoid useless downloads on a machine that cannot run the sandbox.
  assertHostRequirements(await readLocalSystemInfo(home), home, demo.light);
  const { WHAT_IS_SIMULATED } = await import('./light-demo.ts');
  narrator.print(
    demo.light
      ? `── Start the light sandbox, which needs no root\n${WHAT_IS_SIMULATED}`
      : `── Start the sandbox: Temporal, an emulated AWS (${AWS_SPEED} times as fast), and containers as machines`,
  );
  try {
    await runInterruptible((signal) => startSandbox(demo, signal));
  } catch (error) {
    // Stop the sandbox if it started successfully and the failure came from obtaining a tool for the image.
    if (!wasRunning && (await getSandboxStatus()).state === 'up') await takeDown(narrator);
    throw error;
  }
}

/** Starts the sandbox and prepares the image recipe concurrently. The first task to fail aborts the others. */
async function startSandbox(demo: Demo, interrupted: AbortSignal): Promise<void> {
  const { narrator, options } = demo;
  const { bringSandboxUp } = await import('../../../sandbox/up.ts');
  const { createProgressEstimator } = await import('../../../toolchain/index.ts');
  const { installSsh } = await import('../../access/programs.ts');
  const failed = new AbortController();
  const signal = AbortSignal.any([interrupted, failed.signal]);
  let isFirst = true;
  const onToolProgress = createProgressEstimator((line) => {
    if (isFirst)
      narrator.print('  Downloading or building missing tools. They are cached, so this happens once.');
    isFirst = false;
    narrator.detail(`  tools: ${line}`);
  });
  const hostReady = Promise.withResolvers<void>();
  const sandbox = bringSandboxUp({
    signal,
    light: demo.light,
    speed: AWS_SPEED,
    onToolProgress,
    onHostReady: hostReady.resolve,
    onProgress: ({ step, state, elapsedMs }) => {
      if (state === 'done') narrator.print(`  ✓ ${step} (${formatDuration(elapsedMs)})`);
      else narrator.detail(`  starting ${step}`);
    },
  });
  const checked = Promise.race([hostReady.promise, sandbox]);
  const tasks: Promise<unknown>[] = [sandbox, checked];
  if (!demo.light) tasks.push(checked.then(() => prepareRecipe(demo, onToolProgress, signal)));
  // The commands that the demo suggests at the end need ssh.
  if (!demo.light && options.once !== true)
    tasks.push(checked.then(() => installSsh({ onProgress: onToolProgress, signal })));
  try {
    await Promise.all(tasks);
  } catch (error) {
    failed.abort();
    await Promise.allSettled(tasks);
    throw error;
  }
}

/** Obtains the recipe's tools and packs it, so that the bake finds the archive in the cache. */
async function prepareRecipe(
  { output, narrator, read }: Demo,
  onToolProgress: (progress: ToolProgress) => void,
  signal: AbortSignal,
): Promise<void> {
  const { spec, recipeFolder } = read;
  if (recipeFolder === undefined) return;
  const { prefetchRecipeTools, toolResolver } = await import('../shared/tools.ts');
  await prefetchRecipeTools(read, onToolProgress, signal);
  const { IMAGE_FEATURES } = await import('../../../domain/recipe.ts');
  const { packRecipe } = await import('../../../planning/recipes/pack.ts');
  signal.throwIfAborted();
  const began = performance.now();
  narrator.detail("  packing the image's recipe");
  await packRecipe(recipeFolder, {
    resolveTool: toolResolver({ ...output, progress: (line) => narrator.detail(line) }),
    extras: IMAGE_FEATURES.filter((extra) => spec[extra]),
    kubernetes: spec.kubernetes.version,
  });
  signal.throwIfAborted();
  narrator.print(`  ✓ image recipe packed (${formatDuration(performance.now() - began)})`);
}

/** Returns the manifest of the zone that the zone file describes, or undefined if that zone is not active. */
async function activeZone({ spec }: LoadedZoneSpec): Promise<ZoneManifest | undefined> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { readZoneManifest } = await import('../../../planning/zones/zone-manifests.ts');
  const { zoneName } = await import('../../../domain/zone/spec/zone-names.ts');
  const context = loadContext();
  const manifest = await withAws(context, (aws) =>
    readZoneManifest(aws, context.store.bucket, zoneName(spec.zone)),
  );
  return manifest?.state === 'active' ? manifest : undefined;
}

async function takeDown(narrator: DemoNarrator): Promise<void> {
  const { stopSandbox } = await import('../../../sandbox/down.ts');
  const began = performance.now();
  narrator.detail('taking the sandbox down');
  await stopSandbox();
  narrator.print(`✓ sandbox down (${formatDuration(performance.now() - began)})`);
}
