/** What a change of the zone's `ingress` section does to the Ingresses in its cluster. */
import { type IngressTable, ANY_HOST } from '../discovery/ingress-table.ts';

export interface IngressPreview {
  /** Each is a host and its Ingress. */
  readonly opened: readonly string[];
  readonly closed: readonly string[];
  readonly problems: readonly string[];
}

const servedHostsOf = ({ ingresses }: IngressTable): Set<string> =>
  new Set(
    [...ingresses].flatMap(([name, { routes }]) =>
      routes.flatMap(({ host, backend }) =>
        backend ? `${host === ANY_HOST ? 'any other host' : host} (Ingress ${name})` : [],
      ),
    ),
  );

export function previewOf(before: IngressTable, after: IngressTable): IngressPreview {
  const had = servedHostsOf(before);
  const has = servedHostsOf(after);
  return {
    opened: [...has].filter((one) => !had.has(one)).toSorted(),
    closed: [...had].filter((one) => !has.has(one)).toSorted(),
    problems: [...after.ingresses].flatMap(([name, { problems }]) =>
      problems.map((one) => `Ingress ${name}: ${one}`),
    ),
  };
}

export const previewLines = ({ opened, closed, problems }: IngressPreview): string[] => [
  ...(opened.length + closed.length === 0 ? ['no host of an Ingress becomes reachable or unreachable'] : []),
  ...opened.map((host) => `becomes reachable from the internet: ${host}`),
  ...closed.map((host) => `is no longer served: ${host}`),
  ...problems.map((problem) => `note: ${problem}`),
];
