/** Decides which namespace may use a host. */
import { ANY_HOST, isIngressHost, wildcardOf } from '../discovery/ingress-table.ts';
import type { IngressSettings } from '../machines/ingress.ts';
import type { Definitions } from './backends.ts';
import type { Ingress } from './objects.ts';

/** The hosts of an Ingress's rules, and the hosts under `tls` that a wider rule serves. */
export function hostsOf({ spec: { rules, tls, defaultBackend } }: Ingress): string[] {
  const ruled = rules.length === 0 ? [ANY_HOST] : rules.map(({ host }) => host || ANY_HOST);
  const isCovered = (host: string): boolean =>
    defaultBackend !== undefined || [ANY_HOST, wildcardOf(host)].some((one) => ruled.includes(one));
  return [...new Set([...ruled, ...tls.flatMap(({ hosts }) => hosts).filter(isCovered)])];
}

export const hostText = (host: string): string =>
  host === ANY_HOST ? 'a rule without a host' : `host ${host}`;

export class HostClaims {
  readonly #settings: IngressSettings;
  readonly #definitions: Definitions;
  readonly #namespaceOf: (service: string) => string;
  /** The services, by their public names. */
  readonly #publicNames: ReadonlyMap<string, string>;
  /** The namespaces, by host. */
  readonly #owners = new Map<string, string>();

  constructor(settings: IngressSettings, definitions: Definitions, namespaceOf: (service: string) => string) {
    this.#settings = settings;
    this.#definitions = definitions;
    this.#namespaceOf = namespaceOf;
    this.#publicNames = new Map(
      [...definitions].flatMap(([service, { publicNames }]) =>
        publicNames.map((name) => [name, service] as const),
      ),
    );
  }

  /**
   * Gives a host to a namespace, or returns the reason against that.
   *
   * @param isHeld true if the namespace has had the host so far. A later wildcard or service name does not take it away.
   */
  claim(host: string, namespace: string, isHeld = false): string | undefined {
    if (this.#owners.get(host) === namespace) return undefined;
    const reason = this.#reservation(host, namespace, isHeld) ?? this.#otherOwner(host, namespace, isHeld);
    if (reason === undefined && !this.#owners.has(host)) this.#owners.set(host, namespace);
    return reason;
  }

  #reservation(host: string, namespace: string, isHeld: boolean): string | undefined {
    if (!isIngressHost(host)) return 'it is not a valid host name';
    const fallback = host === ANY_HOST && [...this.#definitions].find(([, { proxy }]) => proxy?.isDefault);
    if (fallback) return `service "${fallback[0]}" has "router.default", and gets those requests`;
    const [label = '', ...parents] = host.split('.');
    const isInZone = this.#settings.domains.includes(parents.join('.'));
    if (/(^|\.)zone\.local$/.test(host) || (isInZone && /^(border|director)(-\d+)?$/.test(label)))
      return 'it is a name of the zone';
    // Routers match the name of a published service in every domain.
    const { scheme = 'tcp', signIn } = (parents.length > 0 && this.#definitions.get(label)) || {};
    const isLabelTaken =
      scheme !== 'tcp' && (isInZone || !(isHeld || (!signIn && this.#namespaceOf(label) === namespace)));
    const service = this.#publicNames.get(host) ?? (isLabelTaken ? label : undefined);
    return service && `it is a name of service "${service}"`;
  }

  #otherOwner(host: string, namespace: string, isHeld: boolean): string | undefined {
    const names = host.includes('.') ? [host, wildcardOf(host)] : [host];
    if (names.some((one) => this.#settings.sharedHosts.includes(one))) return undefined;
    const owner = (isHeld ? [host] : names)
      .map((one) => this.#owners.get(one))
      .find((one) => one !== undefined && one !== namespace);
    return owner && `it belongs to namespace "${owner}"; "ingress.sharedHosts" in the zone file can share it`;
  }
}
