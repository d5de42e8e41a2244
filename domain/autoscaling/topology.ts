/**
 * Counts pods by topology domain, to tell where their required affinities, anti-affinities and spreads allow them.
 * https://kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints/
 */
import { selectorMatches, type LabelSelector } from '../zone/kubernetes/disruption-budgets.ts';
import { acceptsPod, type NodeShape, type PodNeeds } from '../zone/kubernetes/pod-fit.ts';

/** Selects pods, which are counted by their nodes' value of a label. */
export interface PodTerm {
  readonly topologyKey: string;
  readonly selector: LabelSelector;
  /** Default: all namespaces. */
  readonly namespaces?: readonly string[] | undefined;
}

export interface Spread extends PodTerm {
  readonly maxSkew: number;
  readonly minDomains: number;
  /** Only the nodes that match count. */
  readonly nodeSelectors: PodNeeds['selectors'];
  /** Set for `nodeTaintsPolicy: Honor`: only the nodes whose taints these tolerate count. */
  readonly tolerations?: PodNeeds['tolerations'] | undefined;
}

export interface PodRelations {
  readonly affinities: readonly PodTerm[];
  readonly antiAffinities: readonly PodTerm[];
  readonly spreads: readonly Spread[];
}

export interface LabelledPod extends PodNeeds {
  readonly namespace: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly relations?: PodRelations | undefined;
  readonly isTerminating?: boolean | undefined;
}

interface Tally {
  readonly term: PodTerm | Spread;
  /** By domain, the pods that the term selects. */
  readonly selected: Map<string, number>;
  /** By domain, the pods that have the term as an anti-affinity. */
  readonly repelling: Map<string, number>;
}

type NodeRule = (node: NodeShape) => boolean;

export class Topology {
  readonly #nodes: NodeShape[] = [];
  readonly #removals = new Map<NodeShape, 'cordoned' | 'deleted' | undefined>();
  readonly #tallies = new Map<PodTerm, Tally>();
  /** Spares comparing each pod with each term. */
  readonly #talliesByLabel = new Map<string, Tally[]>();

  /** The nodes of each domain, among the first `seenNodes`. Spreads over the same nodes share an entry. */
  readonly #domains = new Map<string, { readonly nodes: Map<string, NodeShape[]>; seenNodes: number }>();

  /** @param pods every pod that will be counted or asked about */
  constructor(pods: readonly LabelledPod[]) {
    const terms = pods.flatMap(({ relations: all }) =>
      all ? [...all.affinities, ...all.antiAffinities, ...all.spreads] : [],
    );
    for (const equal of Map.groupBy(terms, (term) => JSON.stringify(term)).values()) {
      const tally: Tally = { term: equal[0]!, selected: new Map(), repelling: new Map() };
      for (const one of equal) this.#tallies.set(one, tally);
      for (const key of indexKeysOf(tally.term))
        this.#talliesByLabel.set(key, [...(this.#talliesByLabel.get(key) ?? []), tally]);
    }
  }

  addNode(node: NodeShape, pods: readonly LabelledPod[]): void {
    this.#nodes.push(node);
    for (const pod of pods) this.count(pod, node, 1);
  }

  /** By default, a cordoned node still makes its domain count for a spread. */
  setRemoval(node: NodeShape, state: 'cordoned' | 'deleted' | undefined): void {
    this.#removals.set(node, state);
  }

  /** Notes that a pod has come to a node, or has left it. */
  count(pod: LabelledPod, node: NodeShape, change: 1 | -1): void {
    const add = (counts: Map<string, number>, { topologyKey }: PodTerm): void => {
      const domain = node.labels[topologyKey];
      if (domain === undefined) return;
      const count = (counts.get(domain) ?? 0) + change;
      if (count === 0) counts.delete(domain);
      else counts.set(domain, count);
    };
    for (const { term, selected } of this.#talliesThatSelect(pod))
      if (!('maxSkew' in term) || (!pod.isTerminating && countsForSpread(node, term))) add(selected, term);
    for (const term of pod.relations?.antiAffinities ?? []) add(this.#tallies.get(term)!.repelling, term);
  }

  /** Returns whether the pods that are counted now allow this pod on a node. */
  ruleFor(pod: LabelledPod): NodeRule {
    const { affinities = [], antiAffinities = [], spreads = [] } = pod.relations ?? {};
    const own = (term: PodTerm) => this.#tallies.get(term)!;
    const selecting = this.#talliesThatSelect(pod);
    const byDomain =
      ({ topologyKey }: PodTerm, otherwise: boolean, allows: (domain: string) => boolean): NodeRule =>
      ({ labels: { [topologyKey]: domain } }) =>
        domain === undefined ? otherwise : allows(domain);
    const avoiding = (term: PodTerm, counts: Map<string, number>): NodeRule[] =>
      counts.size === 0 ? [] : [byDomain(term, true, (domain) => !counts.has(domain))];
    // The first of a group of pods that want to be together may go anywhere.
    const isFirst = affinities.map(own).every((one) => one.selected.size === 0 && selecting.includes(one));
    const rules = [
      ...antiAffinities.flatMap((term) => avoiding(term, own(term).selected)),
      ...selecting.flatMap(({ term, repelling }) => avoiding(term, repelling)),
      ...affinities.map((term) => byDomain(term, false, (at) => isFirst || own(term).selected.has(at))),
      ...spreads.map((spread) => {
        const tally = own(spread);
        const most = this.#smallestCount(tally, spread) + spread.maxSkew - Number(selecting.includes(tally));
        return byDomain(spread, false, (domain) => (tally.selected.get(domain) ?? 0) <= most);
      }),
    ];
    return (node) => rules.every((allows) => allows(node));
  }

  #talliesThatSelect({ namespace, labels }: LabelledPod): Tally[] {
    if (this.#tallies.size === 0) return [];
    return ['', ...Object.entries(labels).map(([key, value]) => `${key}=${value}`)]
      .flatMap((label) => [`${namespace}/${label}`, `*/${label}`])
      .flatMap((key) => this.#talliesByLabel.get(key) ?? [])
      .filter(({ term }) => selectorMatches(term.selector, labels));
  }

  #domainsOf(spread: Spread): ReadonlyMap<string, readonly NodeShape[]> {
    const key = JSON.stringify([spread.topologyKey, spread.nodeSelectors, spread.tolerations]);
    const known = this.#domains.get(key) ?? { nodes: new Map<string, NodeShape[]>(), seenNodes: 0 };
    for (const node of this.#nodes.slice(known.seenNodes)) {
      const domain = node.labels[spread.topologyKey];
      if (domain === undefined || !countsForSpread(node, spread)) continue;
      if (known.nodes.has(domain)) known.nodes.get(domain)!.push(node);
      else known.nodes.set(domain, [node]);
    }
    this.#domains.set(key, { ...known, seenNodes: this.#nodes.length });
    return known.nodes;
  }

  #smallestCount(tally: Tally, spread: Spread): number {
    const stillCounts = (node: NodeShape): boolean => {
      const removal = this.#removals.get(node);
      return removal === undefined || (removal === 'cordoned' && spread.tolerations === undefined);
    };
    let smallest = Infinity;
    let domains = 0;
    for (const [domain, nodes] of this.#domainsOf(spread)) {
      if (!nodes.some(stillCounts)) continue;
      smallest = Math.min(smallest, tally.selected.get(domain) ?? 0);
      if (smallest === 0) return 0;
      domains += 1;
    }
    return domains < spread.minDomains ? 0 : smallest;
  }
}

const countsForSpread = (
  node: NodeShape,
  { nodeSelectors: selectors, tolerations = [{ operator: 'Exists' }] }: Spread,
): boolean => acceptsPod(node, { selectors, tolerations });

/** Each pod that the term selects has exactly one of these pairs of a namespace and a label. */
function indexKeysOf({ namespaces = ['*'], selector }: PodTerm): string[] {
  const [first] = Object.entries(selector.matchLabels ?? {});
  const { key, values = [] } = first
    ? { key: first[0], values: [first[1]] }
    : (selector.matchExpressions?.find(({ operator }) => operator === 'In') ?? {});
  const labels = key === undefined ? [''] : values.map((value) => `${key}=${value}`);
  return [...new Set(namespaces.flatMap((namespace) => labels.map((label) => `${namespace}/${label}`)))];
}
