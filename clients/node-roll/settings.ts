/** Checks the options of `node roll` before anything starts. */
import { accessSync, constants, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { windowProblem } from '../../domain/maintenance-window.ts';
import { EXPECTATIONS, isKubeletVersion } from '../../domain/node-roll/evidence.ts';
import type { RollSettings } from '../../domain/node-roll/plan.ts';
import { executablesOnPath } from '../../toolchain/on-path.ts';

export interface RollOptions {
  readonly kubeconfig?: string;
  readonly kubeContext?: string;
  readonly selector?: string;
  readonly controlPlane?: true;
  readonly run?: string;
  readonly expect?: string;
  readonly before?: string;
  readonly check?: readonly string[];
  readonly maxUnavailable: string;
  readonly window?: string;
  readonly soak: number;
  readonly drainDeadline: number;
  readonly timeout: number;
  readonly probeImage: string;
  readonly probeNamespace: string;
  readonly force?: true;
  readonly abort?: true;
  readonly plan?: true;
  readonly yes?: true;
  readonly answer?: string;
  readonly reason: string;
}

/** @throws {InvalidInput} with every problem */
export function rollSettingsOf(nodes: readonly string[], options: RollOptions): RollSettings {
  const { selector, window, maxUnavailable } = options;
  const issues: InputIssue[] = [];
  const refuse = (path: string, value: unknown, expected: string): string => {
    issues.push({ path, value, expected });
    return '';
  };
  const program = (flag: string, given: string | undefined): string =>
    findProgram(given ?? '') ??
    refuse(flag, given, 'an executable file, without arguments; a script can add them');
  const expect = (options.expect ?? '').replace(/^(?=\d)/, 'v');
  if (!EXPECTATIONS.includes(expect) && !isKubeletVersion(expect))
    refuse('--expect', options.expect, `${EXPECTATIONS.join(', ')} or a kubelet version such as v1.36.1`);
  // An unset variable in a script must not select every node.
  if (selector?.trim() === '') refuse('--selector', selector, 'a label selector such as pool=general');
  if (!/^[1-9]\d*%?$/.test(maxUnavailable))
    refuse('--max-unavailable', maxUnavailable, 'a number of nodes, or a percentage such as 10%');
  const windowIssue = window === undefined ? undefined : windowProblem(window);
  if (windowIssue !== undefined) refuse('--window', window, windowIssue);
  if (!/^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/.test(options.probeNamespace))
    refuse('--probe-namespace', options.probeNamespace, 'the name of a namespace');
  const settings = {
    selector,
    nodes: [...new Set(nodes)],
    controlPlane: options.controlPlane === true,
    run: program('--run', options.run),
    before: options.before === undefined ? undefined : program('--before', options.before),
    checks: (options.check ?? []).map((one) => program('--check', one)),
    expect,
    maxUnavailable,
    probe: { image: options.probeImage, namespace: options.probeNamespace },
    force: options.force === true,
  };
  if (issues.length > 0) throw new InvalidInput('the command', issues);
  return settings;
}

function findProgram(given: string): string | undefined {
  const [path] = given.includes('/') ? [resolve(given)] : executablesOnPath(given);
  try {
    accessSync(path ?? '', constants.X_OK);
    return statSync(path ?? '').isFile() ? path : undefined;
  } catch {
    return undefined;
  }
}
