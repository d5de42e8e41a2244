/** The host-level form of a sandbox's network: namespaces, their configuration, and the links between them. */

/** An `ip` command and its inverse. A step without `remove` is undone by deleting its link. */
export interface ReversibleIpCommand {
  readonly add: string;
  readonly remove?: string;
}

export interface NamespacePlan {
  readonly name: string;
  /** Values for files under /proc/sys/net. Set once, before links are added, because links inherit them. */
  readonly settings: Readonly<Record<string, string>>;
  /** Text for `nft -f`, replaced as a whole in one transaction. */
  readonly ruleset: string;
  /** The `ip` commands that configure the namespace, in execution order. */
  readonly steps: readonly ReversibleIpCommand[];
}

/** A veth pair. An end without a namespace is on the host. */
export interface LinkPlan {
  readonly ends: readonly [LinkEnd, LinkEnd];
}

export interface LinkEnd {
  readonly namespace: string | undefined;
  readonly name: string;
  readonly macAddress?: string;
}

export interface NetworkPlan {
  readonly namespaces: readonly NamespacePlan[];
  readonly links: readonly LinkPlan[];
}

/** The link group of all sandbox links, used to delete a namespace's links with one command. */
export const LINK_GROUP = 198;

/** The name of the nftables table in each sandbox namespace. */
export const NFT_TABLE = 'zonewright';

/** A ruleset that replaces the whole table. Chains use policy accept and end in `drop`, so the swap loses no packets. */
export function renderNftTable(body: string): string {
  return `table ip ${NFT_TABLE}\ndelete table ip ${NFT_TABLE}\ntable ip ${NFT_TABLE} {\n${body}}\n`;
}

/** Declares a named nftables set or map. An empty element list is omitted, because nft rejects it. */
export function declareNftSet(
  kind: 'set' | 'map',
  name: string,
  type: string,
  elements: readonly string[],
): string {
  const list = elements.length === 0 ? '' : ` elements = { ${elements.join(', ')} };`;
  return `  ${kind} ${name} { type ${type};${list} }\n`;
}

/** Declares a base chain if `hook` is given, or else a regular chain that others jump to. */
export function declareNftChain(name: string, hook: string | undefined, rules: readonly string[]): string {
  const head = hook === undefined ? [] : [`type ${hook}; policy accept;`];
  return `  chain ${name} {\n${[...head, ...rules].map((rule) => `    ${rule}\n`).join('')}  }\n`;
}
