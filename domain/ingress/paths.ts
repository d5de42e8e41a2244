/**
 * Reads the path of an Ingress's rule. With `rewrite-target` or `use-regex`, ingress-nginx takes it as a regular expression.
 * The usual expressions only say "this prefix, and the rest", and become prefixes here. The routers never run one.
 */
import { URL_PATH, type IngressPolicy, type IngressRoute } from '../discovery/ingress-table.ts';
import { printableJson } from '../text/printable.ts';
import { truncate } from '../text/truncate.ts';

/** What the annotations say about paths. */
export interface PathSettings {
  readonly usesRegex?: boolean;
  readonly target?: string;
  /** True if a target without groups replaces only the prefix. In ingress-nginx it replaces the whole path. */
  readonly keepsRest?: boolean;
  readonly forwardedPrefix?: string;
}

export interface ReadPath extends Pick<IngressRoute, 'match' | 'path' | 'ignoresCase'> {
  readonly rewrite?: IngressPolicy['rewrite'];
  /** True if the expression can end within a segment, as `/admin(.*)` does in `/admin.php`. */
  readonly matchesLongerNames?: boolean;
  /** Why the routers cannot serve the path. */
  readonly problem?: string;
}

/** Stands for what follows the prefix and its slash. */
const REST = '*';

/** The endings of an expression, each with what its groups capture. The first that fits counts. */
const ENDINGS: readonly (readonly [ending: string, groups: readonly string[]])[] = [
  ['(/|$)(.*)', ['/', REST]],
  ['($|/)(.*)', ['/', REST]],
  ['(?:/|$)(.*)', [REST]],
  ['(/?)(.*)', ['/', REST]],
  ['/()(.*)', ['', REST]],
  ['/?(.*)', [REST]],
  ['/*(.*)', [REST]],
  ['/(.*)', [REST]],
  ['(/(.*))?', [`/${REST}`, REST]],
  ['(/.*)?', [`/${REST}`]],
  ['(/.*|$)', [`/${REST}`]],
  ['(/.*)', [`/${REST}`]],
  ['(.*)', [`/${REST}`]],
  ['(/|$)', ['/']],
  ['.*', []],
  ['/*', []],
  ['/?', []],
];

const GROUPS = /(\$\d)*$/;

export function isRewriteTarget(target: string): boolean {
  const literal = target.replace(GROUPS, '');
  return target.length <= 500 && (literal === '' || URL_PATH.test(literal));
}

export function readPath(written: string, pathType: string, settings: PathSettings): ReadPath {
  const { usesRegex, target } = settings;
  // cert-manager can add the path of a challenge to the application's own Ingress.
  const isChallenge = written.startsWith('/.well-known/acme-challenge/');
  const rewrites = target !== undefined && target !== written;
  if (isChallenge || !(usesRegex || rewrites)) return matchOf(written, pathType);
  const quoted = printableJson(truncate(written, 80));
  const expression = readExpression(written, pathType);
  if (expression === undefined)
    return {
      ...matchOf(written, pathType),
      problem: `path ${quoted} is a regular expression, expected a plain path or a prefix such as "/app(/|$)(.*)"`,
    };
  const { groups, ...route } = expression;
  if (!rewrites) return { ...route, ignoresCase: true };
  const rewrite = rewriteOf(route.path, groups, settings);
  if (rewrite === undefined)
    return {
      ...route,
      problem: `rewrite-target ${printableJson(truncate(target, 80))} does more than replace the prefix of path ${quoted}`,
    };
  const { forwardedPrefix } = settings;
  const changesNothing = rewrite.to === '/' && rewrite.segments === 0 && forwardedPrefix === undefined;
  return {
    ...route,
    ignoresCase: true,
    ...(!changesNothing && { rewrite: { ...rewrite, ...(forwardedPrefix && { forwardedPrefix }) } }),
  };
}

function readExpression(
  written: string,
  pathType: string,
):
  | (Pick<ReadPath, 'match' | 'path' | 'matchesLongerNames'> & { readonly groups: readonly string[] })
  | undefined {
  const whole = written.replace(/\$$/, '').replaceAll(String.raw`\/`, '/');
  const [ending = '', groups = []] = ENDINGS.find(([one]) => whole.endsWith(one)) ?? [];
  const literal = whole.slice(0, whole.length - ending.length).replaceAll(/\\([.-])/g, '$1');
  const isAnchored = written.endsWith('$');
  if (/[\\^$*+?()[\]{}|]/.test(literal) || (isAnchored && ending !== '' && !ending.includes('.*')))
    return undefined;
  const isExact = ending === '' && (isAnchored || pathType === 'Exact');
  const matchesLongerNames =
    !isExact && /[^/]$/.test(literal) && new RegExp(`^${ending}${isAnchored ? '$' : ''}`).test('name');
  return { ...matchOf(literal, isExact ? 'Exact' : 'Prefix'), groups, matchesLongerNames };
}

function rewriteOf(
  path: string,
  groups: readonly string[],
  { target = '', keepsRest }: PathSettings,
): IngressPolicy['rewrite'] {
  const segments = path.split('/').filter(Boolean).length;
  if (!target.includes('$')) return keepsRest ? { to: target, segments } : { to: target };
  const filled = target.replaceAll(/\$(\d)/g, (_, number: string) => groups[Number(number) - 1] ?? '');
  // As in nginx, a group that the path lacks is empty.
  if (!filled.includes(REST)) return URL_PATH.test(filled) ? { to: filled } : undefined;
  const [, before] = /^([^*]*?)\/+\*$/.exec(filled) ?? [];
  if (before === undefined) return undefined;
  const literal = target.replace(GROUPS, '');
  return { to: literal.endsWith('/') || before === '' ? `${before}/` : before, segments };
}

/** `ImplementationSpecific` is a prefix, which can end with `/*` as for the load balancers of AWS and Google. */
function matchOf(written: string, pathType: string): Pick<ReadPath, 'match' | 'path'> {
  const path = decoded(pathType === 'ImplementationSpecific' ? written.replace(/\/\*$/, '/') : written);
  return pathType === 'Exact'
    ? { match: 'exact', path }
    : { match: 'prefix', path: `/${path}/`.replaceAll(/\/+/g, '/') };
}

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

/** The part of a route's path that a browser sends as it is written, so that it returns the cookie. */
export const cookiePathOf = (path: string): string =>
  /^(\/[\w.~-]{1,60}(?=\/|$)){1,4}/.exec(path)?.[0] ?? '/';
