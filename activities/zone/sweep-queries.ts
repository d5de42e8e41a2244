import { Context } from '@temporalio/activity';
import { kinds, type Kind } from '../../domain/resources/index.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { mustBeLost, planWipe, type LostZone } from '../../domain/zone/operations/wipe.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { readEnvironment } from '../cloud/store/environment.ts';
import type { Leftover, SweepScope } from '../cloud/aws/found.ts';
import { readManifest } from '../cloud/store/manifests.ts';
import type { ResourceHandler, ResourceHandlers } from '../runtime/handler-types.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';

export interface Sweep {
  readonly scope: SweepScope;
  /** Ids of what shall stay; neither removed nor reported. */
  readonly kept?: readonly string[];
  /** Ids of what is meant, where that is not everything. */
  readonly only?: readonly string[];
  /** Steps whose work is meant, where those are not all. */
  readonly steps?: readonly string[] | undefined;
  /** Kinds to look for; all of them without it. */
  readonly kinds?: readonly Kind[];
}

export interface Left {
  readonly kind: Kind;
  readonly id: string;
  /** Step and operation that made it, as its tags say. */
  readonly step?: string;
  readonly operation?: string;
  /** Why it could not be removed. */
  readonly because?: string;
}

export interface SweepResult {
  readonly left: readonly Left[];
  /** After this long every request that may still be under way has taken effect or died, milliseconds. */
  readonly againAfterMs: number;
}

export type AnyHandler = ResourceHandler<unknown, { readonly id: string }>;
export type Item = { readonly kind: Kind; readonly leftover: Leftover<{ readonly id: string }> };

export const sweepQueries = (
  { s3 }: Pick<Clients, 's3'>,
  effects: Partial<ResourceHandlers>,
  settings: Omit<ActivitySettings, 'dns'>,
) => ({
  /** Everything that an operation or a zone left behind, in every kind. */
  sweep: asActivity('look for leftovers', async (input: Sweep): Promise<SweepResult> => {
    const items = await findLeftovers(effects, input, Context.current().cancellationSignal);
    const againAfterMs = settings.requestTimeoutMs + settings.consistencyWindowMs;
    return { left: items.map((item) => leftOf(item)), againAfterMs };
  }),

  /** What bears the tags of a zone whose manifest is lost. */
  'zone.lost': asActivity('look for the zone', async ({ zone, environment }: LostZone) => {
    const signal = Context.current().cancellationSignal;
    // Whoever asks may have another store in mind, and no manifest is there either.
    const { bucket } = settings;
    const stored = await readManifest(s3, { bucket, key: manifestKey(zone) }, signal);
    mustBeLost(zone, stored?.manifest, (await readEnvironment(s3, bucket, signal))?.record);
    const items = await findLeftovers(effects, { scope: { zone, environment } }, signal);
    return planWipe(
      zone,
      items.map((item) => leftOf(item)),
    );
  }),
});

/** Answers of megabytes in a large zone: asked for at the same time, none may come in time. */
const GROWING: readonly Kind[] = ['instance', 'network-interface', 'data-volume', 'route-table'];

export async function findLeftovers(
  effects: Partial<ResourceHandlers>,
  { scope, kept = [], only, steps, kinds: wanted = kinds }: Sweep,
  signal: AbortSignal,
): Promise<Item[]> {
  const list = async (kind: Kind): Promise<Item[]> => {
    const effect = effects[kind] as AnyHandler | undefined;
    if (!effect || effect.leftovers === 'with its parent') return [];
    return (await effect.leftovers(scope, { signal })).map((leftover) => ({ kind, leftover }));
  };
  let last = Promise.resolve<Item[]>([]);
  const inTurn = (kind: Kind) => (last = last.then(() => list(kind)));
  const found = await Promise.all(wanted.map((kind) => (GROWING.includes(kind) ? inTurn(kind) : list(kind))));
  const isMeant = (id: string) => !kept.includes(id) && (only?.includes(id) ?? true);
  const isOfSteps = (step = '') => steps?.includes(step) ?? true;
  return found.flat().filter(({ leftover }) => isMeant(leftover.id) && isOfSteps(leftover.step));
}

export function leftOf({ kind, leftover }: Item, because?: string): Left {
  const { id, step, operation } = leftover;
  return {
    kind,
    id,
    ...(step === undefined ? {} : { step }),
    ...(operation === undefined ? {} : { operation }),
    ...(because === undefined ? {} : { because }),
  };
}
