/**
 * The kubelet rewrites `args` and `env` of a pod: `$(NAME)` becomes the variable's value, and `$$` becomes `$`. It also
 * corrupts a character outside ASCII that follows a `$`. Values of `services.yml` are literal, so they are escaped.
 *
 * Only services that need it are escaped. Escaping the others would change their stored versions, and so roll them.
 */
import { RESERVED_VARIABLE_PREFIX, type Container } from './attributes.ts';

/** Kubernetes itself sets these in every container, even with `enableServiceLinks: false`. */
const CLUSTER_VARIABLE = /^KUBERNETES_(SERVICE_(HOST|PORT|PORT_HTTPS)|PORT(_443_TCP(_PROTO|_PORT|_ADDR)?)?)$/;
const OWN = ['SERVICE', 'INSTANCE', 'NODE', 'ADDRESS'].map((name) => `${RESERVED_VARIABLE_PREFIX}${name}`);

/** Matches the `$` sequences that the kubelet rewrites. As in the kubelet, `$(` extends to the next `)`. */
const SPECIAL = /\$(?:[$\P{ASCII}]|\(([^)]*)(\))?)/gu;

export const escapeDollars = (text: string): string => text.replaceAll('$', () => '$$');

/** The sequences in a container's arguments and variables that the kubelet would change, such as `$$` and `$(PORT)`. */
export function findKubeletVariableExpansions(
  args: readonly string[],
  environment: Container['environment'] = {},
): string[] {
  const isSet = (name: string): boolean => Object.hasOwn(environment, name);
  return [
    ...args.flatMap((arg) => sequencesIn(arg, isSet)),
    // A variable can refer only to variables listed before it, and the pod lists them sorted by name.
    ...Object.entries(environment).flatMap(([own, value]) =>
      sequencesIn(value, (name) => name < own && isSet(name)),
    ),
  ];
}

function sequencesIn(text: string, isSet: (name: string) => boolean): string[] {
  return [...text.matchAll(SPECIAL)].flatMap(([sequence, name, closer]) => {
    if (name === undefined) return [sequence];
    if (closer === undefined) return name.match(/\$[$\P{ASCII}]/gu) ?? [];
    return isSet(name) || OWN.includes(name) || CLUSTER_VARIABLE.test(name) ? [sequence] : [];
  });
}
