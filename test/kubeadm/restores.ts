/** What the tests of `etcd restore --whole-cluster` share. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CODE_ROOT } from '../../bin/installation.ts';
import { until } from '../waiting.ts';
import type { Machine, StartedScript } from './machine.ts';

export const RESTORE = 'zonewright etcd restore prod latest --whole-cluster --yes';

/** The commands of the guide for existing clusters, below one of its headings. */
export function commandsOfGuide(heading: string) {
  const guide = readFileSync(join(CODE_ROOT, 'docs/start/existing-cluster.md'), 'utf8');
  const section = guide.split(/^#+ /m).find((one) => one.startsWith(`${heading}\n`)) ?? '';
  return [...section.matchAll(/```sh\n([^]*?)\n```/g)].flatMap(([, block = '']) =>
    block.replaceAll('\\\n', '').split('\n'),
  );
}

/** Starts a command, and returns it once it has printed a line. */
export async function startUntil(machine: Machine, command: string, line: RegExp) {
  const started = machine.start(command);
  let hasEnded = false;
  void started.ended.then(() => (hasEnded = true));
  await until(`"${command}" prints ${line}`, 400, async () => line.test(started.output) || hasEnded, 5);
  assert.match(started.output, line);
  return started;
}

export const signalRestore = (machine: Machine, signal: string) =>
  machine.run(`pkill -${signal} --full '[-]-whole-cluster'`);

/** Asserts the exit code of a started command, and returns what it has printed. */
export async function endOf({ ended }: StartedScript, expectedCode: number) {
  const { code, output } = await ended;
  assert.equal(code, expectedCode, output);
  return output;
}

/** Runs the commands that a result prints for other machines. */
export async function followNextSteps(output: string, machines: readonly Machine[]) {
  for (const [, names = '', commands = ''] of output.matchAll(/^Run on (.*?) as root.*\n((?: {4}.*\n?)+)/gm))
    for (const name of names.split(', ')) await machines.find((one) => one.name === name)!.good(commands);
}
