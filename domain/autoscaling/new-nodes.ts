/** The nodes that a scale-up plans, and the joins that launch them. */
import { isEqualJson } from '../hash.ts';
import { HOSTNAME_LABEL, type NodeShape } from '../zone/kubernetes/pod-fit.ts';
import type { Place } from './places.ts';
import { SLOT_LABEL } from '../zone/spec/node-labels.ts';

export interface WantedNodes {
  readonly pool: number;
  readonly count: number;
  readonly availabilityZones: readonly string[];
  /** The first of the workloads that the nodes are for. */
  readonly workloads: readonly string[];
}

export interface NewNode extends NodeShape {
  readonly place: Place;
  /** The places of the same pool that would serve its pods as well, including `place`. */
  choices: readonly Place[];
  /** The same, if it were not for the rules between pods. */
  suitable: readonly Place[];
  readonly workloads: Set<string>;
}

const MAX_NAMED_WORKLOADS = 2;

export const newNode = (place: Place, name: string, places: readonly Place[]): NewNode => {
  const own = places.filter(({ pool }) => pool === place.pool);
  const labels = { ...place.labelled.labels, [HOSTNAME_LABEL]: name, [SLOT_LABEL]: name };
  return { ...place.shape, labels, place, choices: own, suitable: own, workloads: new Set() };
};

/** A join launches each node where the pool has the fewest. */
export const emptiestPlace = (places: readonly Place[], added: ReadonlyMap<Place, number>): Place => {
  const sizeOf = (place: Place): number => place.size + (added.get(place) ?? 0);
  return places.reduce((best, one) => (sizeOf(one) < sizeOf(best) ? one : best));
};

/** Nodes join together, and may fall back to each other's availability zones, if that join would launch them where they are needed. */
export function asBatches(added: readonly NewNode[]): WantedNodes[] {
  const similar = Map.groupBy(added, ({ suitable }) => suitable.map(({ key }) => key).join());
  return [...similar.values()].flatMap((nodes) => {
    const choices = nodes[0]!.suitable.filter((place) => nodes.some((one) => one.choices.includes(place)));
    const byPlace = Map.groupBy(nodes, ({ place }) => place);
    const launched = new Map<Place, number>();
    for (const _ of nodes) {
      const place = emptiestPlace(choices, launched);
      launched.set(place, (launched.get(place) ?? 0) + 1);
    }
    const isAsPlanned = isEqualJson(
      choices.map((place) => launched.get(place) ?? 0),
      choices.map((place) => byPlace.get(place)?.length ?? 0),
    );
    return isAsPlanned || nodes.every((one) => one.choices.length === choices.length)
      ? [batchOf(nodes, choices)]
      : [...byPlace].map(([place, own]) => batchOf(own, [place]));
  });
}

const batchOf = (nodes: readonly NewNode[], places: readonly Place[]): WantedNodes => ({
  pool: places[0]!.pool.pool,
  availabilityZones: places.map(({ availabilityZone }) => availabilityZone),
  count: nodes.length,
  workloads: [...new Set(nodes.flatMap(({ workloads }) => [...workloads]))].slice(0, MAX_NAMED_WORKLOADS),
});
