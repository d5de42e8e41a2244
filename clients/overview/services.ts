import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { committedVersionOf } from '../../domain/services/state/committed.ts';
import { serviceUrls } from '../../domain/services/state/urls.ts';
import type { NodeState } from '../../domain/cluster.ts';
import { runningText } from '../../domain/services/spec/without-deployment.ts';

/** A service in a zone's overview. */
export interface ZoneService {
  readonly service: string;
  /** The numbers of the service's instances, e.g. `web@3…7`. During a roll there are two ranges, old and new. */
  readonly instances: string;
  readonly version: string;
  /** Desired number of instances. */
  readonly count: number;
  /** Number of ready instances; null if unknown. */
  readonly ready: number | null;
  /** The service's public URLs. */
  readonly urls: readonly string[];
}

export function summarizeServices(
  zoneState: Pick<ZoneState, 'recorded' | 'domain' | 'publicDomain'>,
  nodes: readonly NodeState[] | undefined,
): ZoneService[] {
  const running = nodes?.flatMap(({ instances }) => instances);
  return Object.entries(zoneState.recorded).map(([service, { generations, definition, ...recorded }]) => ({
    service,
    instances: runningText(service, { ...recorded, generations }),
    version: committedVersionOf(recorded).version,
    // Two generations run during a roll; the newer one has the desired count.
    count: generations.at(-1)?.count ?? 0,
    ready: running?.filter((one) => one.service === service && one.ready).length ?? null,
    urls: serviceUrls(service, definition, zoneState),
  }));
}
