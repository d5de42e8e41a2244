/**
 * Validates and displays a container's arguments, environment variables and mount paths. They must reach the container
 * exactly as written, so values for which that is impossible are refused.
 */
import { parseMountTarget, type Container } from './attributes.ts';
import type { TranslatedContainer } from './docker-options.ts';
import { findKubeletVariableExpansions } from './expansion.ts';
import type { ServiceSpec } from './service.ts';
import { splitShellWords, splitShellWordsLeniently } from './shell-words.ts';

interface Problem {
  readonly path: readonly (string | number)[];
  readonly message: string;
}

/** Linux's MAX_ARG_STRLEN, less the final NUL: the longest argument or `NAME=value` that a program can start with. */
const MAX_BYTES = 131_071;

export const containerArgs = ({ args = [] }: Pick<Container, 'args'>): readonly string[] =>
  typeof args === 'string' ? splitShellWordsLeniently(args) : args;

/** Finds values that could not reach a container unchanged. Stored services are not checked. */
export function findInvalidContainerValues({ containers, secrets = [] }: ServiceSpec): Problem[] {
  return [
    ...containers.flatMap((container, index) =>
      containerProblems(container).map(({ path, message }) => ({
        path: ['containers', index, ...path],
        message,
      })),
    ),
    ...secrets.flatMap(({ path = '' }, index) => at(['secrets', index, 'path'], textProblem(path))),
  ];
}

const at = (path: Problem['path'], message: string | undefined): Problem[] =>
  message === undefined ? [] : [{ path, message }];

function containerProblems({ args = [], environment = {}, volumes }: Container): Problem[] {
  return [
    ...(typeof args === 'string'
      ? at(['args'], lineProblem(args))
      : args.flatMap((arg, index) => at(['args', index], textProblem(arg)))),
    ...Object.entries(environment).flatMap(([name, value]) =>
      at(['environment', name], textProblem(`${name}=${value}`)),
    ),
    ...Object.entries(volumes).flatMap(([source, target]) =>
      at(['volumes', source], textProblem(source) ?? textProblem(target) ?? targetProblem(target)),
    ),
  ];
}

function lineProblem(line: string): string | undefined {
  const args = splitShellWords(line);
  if (args === undefined)
    return `a closing quote for each opening one. For an apostrophe write "Bob's" in double quotes, or give args as a list`;
  return args.map(textProblem).find((problem) => problem !== undefined);
}

function textProblem(text: string): string | undefined {
  if (text.includes('\0')) return 'text without a NUL character, which Linux cannot pass to a program';
  if (/\p{Surrogate}/u.test(text)) return 'valid Unicode: half of a surrogate pair has no UTF-8 form';
  const bytes = utf8Length(text);
  return bytes > MAX_BYTES
    ? `at most ${MAX_BYTES} bytes, the most that Linux passes to a program; it has ${bytes}`
    : undefined;
}

const utf8Length = (text: string): number => new TextEncoder().encode(text).length;

/** Rejects Docker's mount options and `source:target` form, which would otherwise become part of the mount path. */
function targetProblem(target: string): string | undefined {
  const { mountPath } = parseMountTarget(target);
  const option = mountPath === target ? /:([a-z, ]*|(r[ow]|z),[^/:]*)$/i : /:(r[ow]|z)?$/i;
  if (!option.test(mountPath) && !mountPath.includes(':/')) return undefined;
  return 'a path in the container, followed by ":ro", ":rw" or nothing; there are no other mount options';
}

/** Lines of a plan: what each container is given. Values are in JSON quotes, so that every character shows. */
export function formatContainerArgsAndEnv({
  containers,
}: {
  readonly containers: readonly TranslatedContainer[];
}): string[] {
  const quoted = (text: string): string => JSON.stringify(text);
  return containers.flatMap((container) => {
    const { name, environment = {}, volumes, docker } = container;
    const args = containerArgs(container);
    const line = (label: string, text: string): string =>
      `${label.padEnd(10)} ${containers.length > 1 ? `${name}: ` : ''}${text}`;
    return [
      ...(args.length === 0 ? [] : [line('args', args.map(quoted).join(' '))]),
      ...(docker?.health ? [line('health-cmd', quoted(docker.health.command))] : []),
      ...sorted(environment).map(([variable, value]) => line('variable', `${variable}=${quoted(value)}`)),
      ...sorted(volumes).map(([source, target]) => {
        const { mountPath, readOnly } = parseMountTarget(target);
        return line(
          'volume',
          `${quoted(source)} at ${quoted(mountPath)}, ${readOnly ? 'read-only' : 'writable'}`,
        );
      }),
    ];
  });
}

const sorted = (values: Readonly<Record<string, string>>): [string, string][] =>
  Object.entries(values).toSorted(([a], [b]) => (a < b ? -1 : 1));

/** One note for each container that refers to a variable as a Kubernetes manifest would. */
export function variableReferenceNotes({ containers }: ServiceSpec): string[] {
  return containers.flatMap((container) => {
    const sequences = findKubeletVariableExpansions(containerArgs(container), container.environment);
    const [reference] = sequences.filter((sequence) => sequence.startsWith('$('));
    if (reference === undefined) return [];
    return [
      `container "${container.name}" gets ${reference} as written; for the variable's value, start it with sh -c and write "$${reference.slice(2, -1)}"`,
    ];
  });
}
