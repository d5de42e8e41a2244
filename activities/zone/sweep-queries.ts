import { Context } from '@temporalio/activity';
import { kinds, type Kind } from '../../domain/resources/index.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { assertZoneWipeable, planWipe, type ZoneWithoutManifest } from '../../domain/plans/zone/wipe.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readEnvironmentDnsState } from '../cloud/store/environment.ts';
import type { LeftoverResource, SweepScope } from '../cloud/aws/found.ts';
import { readManifest } from '../cloud/store/zone-manifests.ts';
import type { ResourceHandler, ResourceHandlers } from '../runtime/handler-types.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import type { RemainingResource } from '../../domain/operations/environment.ts';

export interface SweepInput {
  readonly scope: SweepScope;
  /** Ids of resources to keep. They are neither deleted nor reported. */
  readonly kept?: readonly string[];
  /** If set, only the resources with these ids are listed or deleted. */
  readonly only?: readonly string[];
  /** If set, only the resources that these steps created are listed or deleted. */
  readonly steps?: readonly string[] | undefined;
  /** Resource kinds to search. Default: all. */
  readonly kinds?: readonly Kind[];
}

export interface SweepResult {
  readonly left: readonly RemainingResource[];
  /** Milliseconds after which all in-flight requests have taken effect or failed, so a second sweep is conclusive. */
  readonly againAfterMs: number;
}

export type AnyResourceHandler = ResourceHandler<unknown, { readonly id: string }>;
export type SweepItem = { readonly kind: Kind; readonly leftover: LeftoverResource<{ readonly id: string }> };

export const sweepQueries = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  handlers: Partial<ResourceHandlers>,
  settings: Omit<ActivitySettings, 'dns'>,
) => ({
  /** Lists the resources of all kinds that an operation or zone has left behind. */
  sweep: asActivity('find leftover resources', async (input: SweepInput): Promise<SweepResult> => {
    const items = await findLeftovers(handlers, input, Context.current().cancellationSignal);
    const againAfterMs = settings.sweepPauseMs ?? settings.requestTimeoutMs + settings.consistencyWindowMs;
    return { left: items.map((item) => toRemainingResource(item)), againAfterMs };
  }),

  /** Plans the wipe of a zone whose manifest is lost, by listing the resources that have its tags. */
  'zone.lost': asActivity("find the zone's resources", async ({ zone, environment }: ZoneWithoutManifest) => {
    const signal = Context.current().cancellationSignal;
    // Check this worker's own bucket: the client may be configured with another one, which also has no manifest.
    const { bucket } = settings;
    const stored = await readManifest(s3, { bucket, key: manifestKey(zone) }, signal);
    assertZoneWipeable(zone, stored?.manifest, (await readEnvironmentDnsState(s3, bucket, signal))?.record);
    const items = await findLeftovers(handlers, { scope: { zone, environment } }, signal);
    return planWipe(
      zone,
      items.map((item) => toRemainingResource(item)),
    );
  }),
});

/** Resource kinds that are listed one after another: in a large zone each listing is megabytes, and could time out. */
const LARGE_KINDS: readonly Kind[] = ['instance', 'network-interface', 'data-volume', 'route-table'];

export async function findLeftovers(
  handlers: Partial<ResourceHandlers>,
  { scope, kept = [], only, steps, kinds: wanted = kinds }: SweepInput,
  signal: AbortSignal,
): Promise<SweepItem[]> {
  const list = async (kind: Kind): Promise<SweepItem[]> => {
    const handler = handlers[kind] as AnyResourceHandler | undefined;
    if (!handler || handler.leftovers === 'with its parent') return [];
    return (await handler.leftovers(scope, { signal })).map((leftover) => ({ kind, leftover }));
  };
  let last = Promise.resolve<SweepItem[]>([]);
  const listSequentially = (kind: Kind) => (last = last.then(() => list(kind)));
  const found = await Promise.all(
    wanted.map((kind) => (LARGE_KINDS.includes(kind) ? listSequentially(kind) : list(kind))),
  );
  const isSelected = (id: string) => !kept.includes(id) && (only?.includes(id) ?? true);
  const isOfSteps = (step = '') => steps?.includes(step) ?? true;
  return found.flat().filter(({ leftover }) => isSelected(leftover.id) && isOfSteps(leftover.step));
}

export function toRemainingResource({ kind, leftover }: SweepItem, because?: string): RemainingResource {
  const { id, step, operation } = leftover;
  return {
    kind,
    id,
    ...(step === undefined ? {} : { step }),
    ...(operation === undefined ? {} : { operation }),
    ...(because === undefined ? {} : { because }),
  };
}
