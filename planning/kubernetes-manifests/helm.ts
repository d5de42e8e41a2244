/** Runs Helm and reads its output, for add-ons and for applications. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { InvalidInput } from '../../domain/errors.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { MAX_RENDERED_RESOURCES_BYTES } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { DocumentWithOrigin } from './files.ts';
import { parseKubernetesManifests } from './text.ts';

export const isRemoteChart = (chart: string): boolean => /^(oci|https?):\/\//.test(chart);

interface HelmRun {
  /** Names the chart in an error. */
  readonly chart: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string;
  /** What Helm does with the chart, for an error. */
  readonly verb?: 'render' | 'download';
}

/** Returns Helm's standard output. @throws {InvalidInput} with Helm's error message */
export async function runHelm(
  program: string,
  args: readonly string[],
  { chart, env = process.env, input = '', verb = 'render' }: HelmRun,
): Promise<string> {
  const options = { maxBuffer: MAX_RENDERED_RESOURCES_BYTES, timeout: 120_000, env };
  const running = promisify(execFile)(program, args, options);
  // Ignore EPIPE: if Helm exits before reading the values, its own error is reported below.
  running.child.stdin?.on('error', () => undefined).end(input);
  try {
    return (await running).stdout;
  } catch (error) {
    const { stderr, message } = error as Error & { readonly stderr?: string };
    const helmError = (stderr || message)
      .replace(/^Error: (UPGRADE FAILED: )?|^level=(WARN|INFO) .*|\s*Use --debug.*/gm, '')
      .trim();
    // Do not chain the cause, which holds all that Helm has printed.
    const expected = `a chart that Helm can ${verb}: ${helmError}`;
    throw new InvalidInput(chart, [{ path: 'chart', value: chart, expected }]);
  }
}

/** Returns each document with the chart file that it came from. */
export function documentsInHelmOutput(output: string): DocumentWithOrigin[] {
  // Skip the registry pull messages that Helm prints before the first file.
  const [, ...files] = output.split(/^---\n# Source: /m);
  return files.flatMap((file) => {
    const end = file.indexOf('\n');
    const origin = file.slice(0, end);
    return parseKubernetesManifests(file.slice(end + 1), origin).map(({ value }) => ({ value, origin }));
  });
}

/** Replaces the API server's random `generateName` suffix with a deterministic one, so retries create no duplicates. */
export function nameGenerator(release: string): (prefix: string) => string {
  let count = 0;
  return (prefix) => `${prefix.slice(0, 58)}${sha256Hex(`${release}/${count++}`).slice(0, 5)}`;
}
