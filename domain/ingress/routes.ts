/** Builds the routes of all Ingresses. The ingress controller stores the result, and plans use it to predict a change. */
import {
  ANY_HOST,
  wildcardOf,
  type IngressEntry,
  type IngressPolicy,
  type IngressRoute,
  type IngressTable,
} from '../discovery/ingress-table.ts';
import { INGRESS_CLASS, INGRESS_CONTROLLER, type IngressSettings } from '../machines/ingress.ts';
import { printable } from '../text/printable.ts';
import { truncate } from '../text/truncate.ts';
import { CLASS_ANNOTATION, readAnnotations, type AnnotatedPolicy } from './annotations.ts';
import { BackendResolver, type Definitions } from './backends.ts';
import { HostClaims, hostsOf, hostText } from './hosts.ts';
import { namespacedName, type Ingress, type IngressObjects, type WrittenBackend } from './objects.ts';
import { cookiePathOf, readPath, type PathSettings, type ReadPath } from './paths.ts';

/** The certificate in a Secret, or what is wrong with it. */
export type SecretCertificate = { readonly digest: string } | { readonly problem: string };

export interface IngressSources {
  readonly settings: IngressSettings;
  readonly objects: IngressObjects;
  readonly definitions: Definitions;
  /** The table so far. A namespace keeps its hosts, and a host its last good certificate. */
  readonly current: IngressTable;
  /** Takes `<namespace>/<name>`. Returns `undefined` if the Secret does not exist. */
  readonly certificateIn?: (secret: string) => SecretCertificate | undefined;
}

export const classOf = ({ spec, metadata }: Ingress): string | undefined =>
  spec.ingressClassName || metadata.annotations[CLASS_ANNOTATION] || undefined;

/** The Ingresses of the classes that the routers serve. */
export function ownIngresses(
  { ingresses, ingressclasses }: IngressObjects,
  { classes }: IngressSettings,
): Ingress[] {
  const ours = ingressclasses.filter(({ spec }) => spec.controller === INGRESS_CONTROLLER);
  const names = new Set([INGRESS_CLASS, ...classes, ...ours.map(({ metadata }) => metadata.name)]);
  const otherDefault = ingressclasses.find(
    ({ metadata }) =>
      metadata.annotations['ingressclass.kubernetes.io/is-default-class'] === 'true' &&
      !names.has(metadata.name),
  );
  return ingresses.filter((one) => names.has(classOf(one) ?? otherDefault?.metadata.name ?? INGRESS_CLASS));
}

/** For example `shop.example.com/api`. */
export const routeText = ({ host, match, path }: IngressRoute): string =>
  printable(truncate(`${host}${match === 'prefix' ? path.replace(/(.)\/$/, '$1') : path}`, 200)) +
  { exact: ' (exact)', prefix: '', default: ' (default)' }[match];

export const routeKey = ({ host, match, path }: IngressRoute): string => `${match} ${host}${path}`;

export const routesByKey = ({ ingresses }: IngressTable): ReadonlyMap<string, IngressRoute> =>
  new Map(
    [...ingresses.values()].flatMap(({ routes }) => routes.map((one) => [routeKey(one), one] as const)),
  );

/** HAProxy reads each line of a lookup file into one buffer. */
const MAX_PATH_LENGTH = 2_000;
/** An entry must fit into a request to etcd. */
const MAX_ENTRY_LENGTH = 200_000;
const MAX_PROBLEMS = 20;

export function buildIngressTable(sources: IngressSources): IngressTable {
  const { objects, settings, definitions, current } = sources;
  const resolver = new BackendResolver(objects, definitions);
  const claims = new HostClaims(settings, definitions, (service) => resolver.namespaceOf(service));
  const held = new Set(
    [...current.ingresses.values()].flatMap(({ namespace, hosts }) =>
      hosts.map((host) => `${namespace} ${host}`),
    ),
  );
  const ingresses = ownIngresses(objects, settings).toSorted((a, b) =>
    seniorityOf(a) < seniorityOf(b) ? -1 : 1,
  );
  // After a restore the table is empty, and an address in the status shows that an Ingress was served.
  const served = ingresses.filter(({ status }) => held.size === 0 && status.loadBalancer.ingress.length > 0);
  for (const one of ingresses)
    for (const host of hostsOf(one))
      if (held.has(`${one.metadata.namespace} ${host}`)) claims.claim(host, one.metadata.namespace, true);
  for (const one of served)
    for (const host of hostsOf(one)) claims.claim(host, one.metadata.namespace, hostsOf(one).length === 1);

  const entries = ingresses.map((one) => entryOf(one, claims, resolver, sources));
  dropConflictingRoutes(entries, claims);
  const used = new Set(entries.flatMap(({ routes }) => routes.map(({ backend }) => backend)));
  return {
    ingresses: new Map(
      entries.map((one) => [
        namespacedName(one),
        { ...one, problems: [...new Set(one.problems)].slice(0, MAX_PROBLEMS) },
      ]),
    ),
    backends: new Map([...resolver.backends].filter(([id]) => used.has(id))),
  };
}

/** An Ingress that is only planned has no creation time, and comes last. */
const seniorityOf = ({ metadata }: Ingress): string =>
  `${metadata.creationTimestamp ?? 'planned'} ${namespacedName(metadata)}`;

/** `refusals` says what in its annotations and paths keeps an Ingress from being served. */
export function readIngress(ingress: Ingress): {
  readonly policy: AnnotatedPolicy;
  readonly refusals: string[];
} {
  const { policy, problems } = readAnnotations(ingress.metadata.annotations);
  const routes = writtenRoutes(ingress, hostsOf(ingress), policy.paths ?? {});
  const ofPaths = new Set(routes.flatMap(({ problem }) => problem ?? []));
  return { policy, refusals: [...problems, ...ofPaths, ...schemeProblemsOf(ingress)] };
}

/** An Ingress that was written for AWS's controller is private unless it says otherwise. */
function schemeProblemsOf(ingress: Ingress): string[] {
  const keys = Object.keys(ingress.metadata.annotations);
  const prefix = 'alb.ingress.kubernetes.io/';
  const isForAws = classOf(ingress) === 'alb' && keys.some((key) => key.startsWith(prefix));
  return isForAws && !keys.includes(`${prefix}scheme`)
    ? [`annotation ${prefix}scheme is missing and so means "internal", expected internet-facing`]
    : [];
}

function entryOf(
  ingress: Ingress,
  claims: HostClaims,
  resolver: BackendResolver,
  sources: IngressSources,
): IngressEntry {
  const { namespace, name } = ingress.metadata;
  const { policy, refusals } = readIngress(ingress);
  const problems = refusals.map((reason) => `not served: ${reason}`);
  const hosts = hostsOf(ingress).filter((host) => {
    const reason = claims.claim(host, namespace);
    if (reason !== undefined) problems.push(`${printable(hostText(host))} is not served: ${reason}`);
    return reason === undefined;
  });
  const routes = writtenRoutes(ingress, hosts, policy.paths ?? {}).map((one): IngressRoute => {
    const longerNames = longerNamesOf(one, policy, refusals.length > 0);
    const route = { host: one.host, match: one.match, path: one.path, ...(longerNames && { longerNames }) };
    if (refusals.length > 0) return route;
    const backend = resolver.resolve(namespace, one.written, policyOf(ingress, policy, one));
    const { problem } = resolver.backends.get(backend) ?? {};
    if (problem !== undefined) problems.push(`${routeText(route)} answers 503: ${problem}`);
    return { ...route, ...(one.ignoresCase && { ignoresCase: true }), backend };
  });
  const certificates = hosts.flatMap((host) =>
    refusals.length > 0 ? [] : certificateOf(ingress, host, sources, problems),
  );
  if (
    JSON.stringify([hosts, routes]).length <= MAX_ENTRY_LENGTH &&
    routes.every(({ path }) => path.length <= MAX_PATH_LENGTH)
  )
    return { namespace, name, hosts, routes, certificates, problems };
  return {
    namespace,
    name,
    hosts: [],
    routes: [],
    certificates: [],
    problems: [`not served: it has too many rules, or a path of more than ${MAX_PATH_LENGTH} characters`],
  };
}

type WrittenRoute = ReadPath & { readonly host: string; readonly written: WrittenBackend };

/** A rewrite replaces whole segments, so it cannot serve such a path. A wider route must not serve it to clients that this one refuses. */
function longerNamesOf(
  { matchesLongerNames, rewrite }: ReadPath,
  { allowedSources, deniedSources }: AnnotatedPolicy,
  isRefused: boolean,
): IngressRoute['longerNames'] {
  if (!matchesLongerNames) return undefined;
  if (isRefused) return 'closed';
  if (rewrite?.segments === undefined) return 'served';
  return (allowedSources ?? deniedSources) ? 'closed' : undefined;
}

function writtenRoutes({ spec }: Ingress, hosts: readonly string[], settings: PathSettings): WrittenRoute[] {
  const paths = spec.rules.flatMap(({ host, http }) =>
    (http?.paths ?? []).map(({ path, pathType, backend }) => ({
      host: host || ANY_HOST,
      ...readPath(path, pathType, settings),
      written: backend,
    })),
  );
  const { defaultBackend: written } = spec;
  const defaults =
    written && hosts.length > 0
      ? [...new Set([...hosts, ANY_HOST])].map((host) => ({
          host,
          match: 'default' as const,
          path: '/',
          written,
        }))
      : [];
  return [...paths.filter(({ host }) => hosts.includes(host)), ...defaults];
}

/** The routes that an Ingress asks for, on the hosts that it names. */
export function writtenRoutesOf(ingress: Ingress): IngressRoute[] {
  const hosts = hostsOf(ingress);
  const { policy } = readAnnotations(ingress.metadata.annotations);
  return writtenRoutes(ingress, hosts, policy.paths ?? {}).filter(({ host }) => hosts.includes(host));
}

/** What the annotations ask for one route. */
function policyOf(
  ingress: Ingress,
  annotated: AnnotatedPolicy,
  { host, path, rewrite }: WrittenRoute,
): IngressPolicy {
  // ingress-nginx redirects by default, and charts for that class rely on it.
  const { redirectsTlsHosts = classOf(ingress) === 'nginx', paths: _paths, ...policy } = annotated;
  const redirects = redirectsTlsHosts && !policy.redirectsToHttps && tlsOf(ingress, host) !== undefined;
  return {
    ...policy,
    ...(redirects && { redirectsToHttps: true, fallsBackToHttp: true }),
    ...(rewrite && { rewrite }),
    ...(policy.affinity && { affinity: { path: cookiePathOf(path), ...policy.affinity } }),
  };
}

export const tlsOf = ({ spec: { tls } }: Ingress, host: string): Ingress['spec']['tls'][number] | undefined =>
  tls.find(({ hosts }) => hosts.includes(host)) ??
  tls.find(({ hosts }) => hosts.length === 0 || hosts.includes(wildcardOf(host)));

function certificateOf(
  ingress: Ingress,
  host: string,
  { certificateIn, current }: IngressSources,
  problems: string[],
): IngressEntry['certificates'] {
  const name = host === ANY_HOST ? undefined : tlsOf(ingress, host)?.secretName;
  const found = name ? certificateIn?.(`${ingress.metadata.namespace}/${name}`) : undefined;
  if (found === undefined) return [];
  if ('digest' in found) return [{ host, digest: found.digest }];
  problems.push(`Secret "${name}" is not used: ${found.problem}`);
  return (
    current.ingresses
      .get(namespacedName(ingress.metadata))
      ?.certificates.filter((one) => one.host === host) ?? []
  );
}

/** A host and path go to the oldest Ingress that is served. A default backend also gets the hosts that no rule names, if they are free. */
function dropConflictingRoutes(entries: readonly IngressEntry[], claims: HostClaims): void {
  const all = entries.flatMap((entry) =>
    entry.routes.splice(0).map((route) => ({ entry, route, isImplied: !entry.hosts.includes(route.host) })),
  );
  const rankOf = ({ route, isImplied }: (typeof all)[number]): number =>
    route.backend === undefined ? 2 : Number(isImplied);
  const holders = new Map<string, (typeof all)[number]>();
  for (const one of all.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    const { entry, route, isImplied } = one;
    const holder = holders.get(routeKey(one.route));
    if (isImplied && (route.backend === undefined || claims.claim(ANY_HOST, entry.namespace))) continue;
    if (holder === undefined) {
      holders.set(routeKey(route), one);
      entry.routes.push(route);
    } else if (rankOf(one) === 0 && (holder.entry !== entry || holder.route.backend !== route.backend))
      entry.problems.push(
        `${routeText(route)} is not served: Ingress ${namespacedName(holder.entry)} has the same host and path`,
      );
  }
}
