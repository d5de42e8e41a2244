/** Splits `docker_options` into the options of https://docs.docker.com/reference/cli/docker/container/run/ */
import type { Container } from './attributes.ts';
import { splitShellWords } from './shell-words.ts';

export interface DockerOption {
  /** The long name, without dashes. Empty for text that is not an option. */
  readonly name: string;
  /** For an option that takes no value, `true` unless it is written as `--name=false`. Undefined if it is missing. */
  readonly value: string | undefined;
  /** The option with its value, as messages quote it. */
  readonly written: string;
}

const LONG_NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    a: 'attach',
    c: 'cpu-shares',
    d: 'detach',
    e: 'env',
    h: 'hostname',
    i: 'interactive',
    l: 'label',
    m: 'memory',
    P: 'publish-all',
    p: 'publish',
    q: 'quiet',
    t: 'tty',
    u: 'user',
    v: 'volume',
    w: 'workdir',
    net: 'network',
    'dns-opt': 'dns-option',
  }),
);

/** The options that take no value. */
export const DOCKER_SWITCHES: readonly string[] =
  `detach disable-content-trust help init interactive no-healthcheck
  oom-kill-disable privileged publish-all quiet read-only rm sig-proxy tty use-api-socket`.split(/\s+/);

export function parseDockerOptions({ docker_options: given = [] }: Container): DockerOption[] {
  const words = typeof given === 'string' ? splitShellWords(given) : given.flatMap(wordsOfEntry);
  if (words === undefined) return [{ name: '', value: undefined, written: String(given) }];
  const options: DockerOption[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const { flag, attached, rest } = firstFlagOf(word);
    const key = flag.replace(/^--?/, '');
    const name = LONG_NAMES.get(key) ?? key;
    if (name === '') options.push({ name, value: undefined, written: word });
    else if (attached !== undefined) options.push({ name, value: attached, written: word });
    else if (DOCKER_SWITCHES.includes(name)) {
      options.push({ name, value: 'true', written: flag });
      if (rest !== '') words.unshift(`-${rest}`);
    } else if (rest !== '') options.push({ name, value: rest, written: word });
    else {
      // An option that this release does not know may take no value, and must not swallow the next one.
      const value = /^--?[a-z]/i.test(words[0] ?? '') ? undefined : words.shift();
      options.push({ name, value, written: value === undefined ? word : `${word} ${value}` });
    }
  }
  return options;
}

/** An entry of a list is one word, or an option with its value: `-e A=1`. */
const wordsOfEntry = (entry: string): string[] =>
  /^--?[\w-]+\s/.test(entry) ? (splitShellWords(entry) ?? [`'${entry}`]) : [entry];

/** Takes apart `--name=value`, `-e=value`, `-evalue` and `-it`. `flag` is empty if the word is not an option. */
function firstFlagOf(word: string): { flag: string; attached: string | undefined; rest: string } {
  const [, flag = '', attached, rest = ''] =
    /^(--[a-z][a-z\d-]*(?==|$)|-[a-z])(?:=(.*)|(.*))$/is.exec(word) ?? [];
  return { flag, attached, rest };
}
