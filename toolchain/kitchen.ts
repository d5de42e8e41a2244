/** What recipes work with: commands, other tools, and a voice that repeats itself while a step takes long. */
import { outlook } from './outlook.ts';
import { runCommand } from './run.ts';
import type { Kitchen, ObtainOptions, Progress, Tool } from './tool.ts';

/** How often the same message is said again. */
const REPEAT_MS = 5_000;
/** Who asks for nothing else hears it here. */
const aloud = outlook((line) => void process.stderr.write(`tools: ${line}\n`));

/** A recipe's surroundings; `close` ends the reports. */
export function openKitchen(
  { name, source }: Tool,
  options: ObtainOptions,
  need: Kitchen['need'],
): { kitchen: Kitchen; close: () => void } {
  const began = performance.now();
  const report = options.onProgress ?? aloud;
  let current: Pick<Progress, 'message' | 'seconds'> | undefined;
  const tell = () => {
    if (current) report({ tool, ...current, elapsedMs: performance.now() - began });
  };
  const timer = setInterval(tell, REPEAT_MS).unref();
  const usual =
    source.kind === 'parcel' ? source.parcel.seconds : source.kind === 'debian' ? source.seconds : 0;
  // What several tools come with is spoken of once.
  const tool = source.kind === 'parcel' ? source.parcel.name : name;
  const say = (message: string, seconds = usual) => {
    current = { message, seconds };
    tell();
  };
  const kitchen: Kitchen = {
    signal: options.signal,
    say,
    need,
    run: (command, args, run = {}) => {
      if (run.message) say(run.message);
      return runCommand(command, args, { ...run, signal: options.signal });
    },
  };
  return { kitchen, close: () => clearInterval(timer) };
}
