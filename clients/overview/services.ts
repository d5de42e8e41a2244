import { instancesText } from '../../domain/services/state/instances.ts';
import type { ZoneState } from '../../domain/services/plan/zone-state.ts';
import { urlsOf } from '../../domain/services/state/urls.ts';
import type { NodeState } from '../../domain/cluster.ts';

/** A service as those see it who ask for its zone. */
export interface ZoneService {
  readonly service: string;
  /** `web@3…7`; two ranges while a roll is on its way. */
  readonly instances: string;
  readonly version: string;
  /** How many instances there are to be. */
  readonly count: number;
  /** How many of them are ready; null when nobody can tell. */
  readonly ready: number | null;
  /** Where it answers from outside the zone. */
  readonly urls: readonly string[];
}

export function servicesOf(
  ground: Pick<ZoneState, 'recorded' | 'domain' | 'publicDomain'>,
  nodes: readonly NodeState[] | undefined,
): ZoneService[] {
  const carried = nodes?.flatMap(({ instances }) => instances);
  return Object.entries(ground.recorded).map(([service, { generations, version, definition }]) => ({
    service,
    instances: generations.map((one) => instancesText(service, one)).join(' and '),
    version,
    // While it is rolled, two generations run.
    count: generations.at(-1)?.count ?? 0,
    ready: carried?.filter((one) => one.service === service && one.ready).length ?? null,
    urls: urlsOf(service, definition, ground),
  }));
}
