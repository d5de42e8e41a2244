/** The game day's users. Everything that changes something is written down as a command, to be printed after a failure. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { sandboxHome } from '../../../sandbox/state.ts';
import { zonewright } from '../../clients/cli/cli.ts';
import { kubectl as kubectlOn, machinesOf } from '../machines.ts';

export const ZONE = 'zone06';
export const FOLDER = join(sandboxHome(), 'game-day');
export const envOf = (user) => ({
  ZONEWRIGHT_HOME: FOLDER,
  ZONEWRIGHT_CONTEXT: user,
  AWS_SHARED_CREDENTIALS_FILE: join(FOLDER, 'credentials'),
});

export const transcript = [];

export function record(line) {
  transcript.push(`${line}  # at ${Math.round(process.uptime())} s`);
  console.log(transcript.at(-1));
}

const wordsOf = (command) => command.match(/"[^"]*"|\S+/g).map((word) => word.replaceAll('"', ''));

export async function runAs(user, command) {
  record(`zonewright --context ${user} ${command}`);
  const result = await zonewright(wordsOf(command), { env: envOf(user) });
  if (result.code !== 0)
    record(`# exit ${result.code}: ${result.stderr.trim().slice(-900).replaceAll('\n', '\n# ')}`);
  return result;
}

export async function mustRun(command) {
  const { code, stdout, stderr } = await runAs('alice', command);
  assert.equal(code, 0, `${command}\n${stderr}`);
  return stdout;
}

/** Runs a command that only reads, and returns its JSON. */
export async function read(command) {
  const { stdout, stderr } = await zonewright(wordsOf(command), { env: envOf('alice') });
  const document = JSON.parse(stdout || assert.fail(`${command}\n${stderr}`));
  assert.equal(document.error, undefined, `${command}\n${stdout}`);
  return document;
}

export const kubectl = (args) => `zone tunnel ${ZONE} -- kubectl ${args}`;

/** The running machines of a role according to EC2, as `[name, machine]` in the order of their names. */
export const running = async (role) =>
  [...(await machinesOf(ZONE))]
    .filter(([name]) => name.startsWith(role))
    .toSorted(([a], [b]) => a.localeCompare(b));

/** Needs no control plane. */
export async function kubectlOnBorder(...args) {
  const [[, border] = assert.fail('no border is running')] = await running('border');
  return kubectlOn(border, '--request-timeout=20s', ...args);
}

export const objects = async (...args) =>
  JSON.parse(await kubectlOnBorder('get', ...args, '-o', 'json')).items;

export const podsOf = (service) => objects('pods', '-l', `zonewright.dev/service=${service}`);

export const isOn = (pod, { id }) => pod.spec.nodeName?.startsWith(id) === true;
