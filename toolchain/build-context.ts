/** Creates the `BuildContext` for obtaining a tool, and repeats its last progress report during long steps. */
import { createProgressEstimator } from './progress-estimate.ts';
import { thisPlatform } from './platform.ts';
import { runCommand } from './run.ts';
import type { BuildContext, ObtainOptions, ToolProgress, Tool } from './tool.ts';

const REPEAT_MS = 5_000;
const reportToStderr = createProgressEstimator((line) => void process.stderr.write(`tools: ${line}\n`));

/** Creates the context in which a tool is downloaded or built. Call `close` to stop its progress reports. */
export function createToolBuildContext(
  { name, source }: Tool,
  options: ObtainOptions,
  need: BuildContext['obtainDependency'],
): { context: BuildContext; close: () => void } {
  const began = performance.now();
  const report = options.onProgress ?? reportToStderr;
  // Tools that share a package, such as the Kubernetes programs, are reported once.
  const tool = source.kind === 'packages' ? (source.packages[0]?.name ?? name) : name;
  let current: Pick<ToolProgress, 'message' | 'seconds'> | undefined;
  const emitProgress = (): void => {
    if (current) report({ tool, ...current, elapsedMs: performance.now() - began });
  };
  const timer = setInterval(emitProgress, REPEAT_MS).unref();
  const say = (message: string, seconds = current?.seconds ?? 0): void => {
    current = { message, seconds };
    emitProgress();
  };
  const context: BuildContext = {
    platform: options.platform ?? thisPlatform(),
    signal: options.signal,
    report: say,
    obtainDependency: need,
    run: (command, args, run = {}) => {
      if (run.message) say(run.message);
      return runCommand(command, args, { ...run, signal: options.signal });
    },
  };
  return { context, close: () => clearInterval(timer) };
}
