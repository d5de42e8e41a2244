import { Context } from '@temporalio/activity';
import { batchesOf } from '../../domain/batches.ts';
import { cut, cutLines } from '../../domain/text/truncate.ts';
import { parse } from '../../domain/input/parse.ts';
import { PKI_KINDS, resources, ZONE_KINDS, type Kind } from '../../domain/resources/index.ts';
import type { Difference } from '../../domain/zone/operations/drift.ts';
import { manifestKey, mustBeActive, type ManifestEntry } from '../../domain/zone/state/manifest.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { mustReadManifest } from '../cloud/store/manifests.ts';
import { contextOf } from '../runtime/handler-context.ts';
import { idOf, type HandlerContext, type ResourceHandlers } from '../runtime/handler-types.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import type { AnyHandler } from './sweep-queries.ts';

export interface DriftPage {
  readonly compared: number;
  readonly differences: readonly Difference[];
  /** Where the next page begins; absent on the last. */
  readonly next?: number;
}

/** A page ends so that it fits into a payload, and into the time of a look. */
const MOST = { differences: 20, lines: 4, characters: 160, atOnce: 10, ms: 20_000 };
/** Keys are read by other workers, and what is inside a zone is for `zone health` to say. */
const UNSEEN: readonly Kind[] = [...PKI_KINDS, ...ZONE_KINDS];

export const driftQueries = (
  { s3 }: Pick<Clients, 's3'>,
  effects: Partial<ResourceHandlers>,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  /** Compares parts of a zone with AWS, by the same `describe` by which they were made and will be destroyed. */
  'parts.drift': asActivity(
    'compare the zone with its manifest',
    async ({ zone, from }: { readonly zone: string; readonly from: number }): Promise<DriftPage> => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = await mustReadManifest(s3, { bucket, key: manifestKey(zone) }, signal);
      mustBeActive(manifest);
      const all = manifest.made.filter(({ kind }) => !UNSEEN.includes(kind));
      const [survey, end] = [new Map(), performance.now() + MOST.ms];
      const differences: Difference[] = [];
      let next = from;
      for (const some of batchesOf(all.slice(from), MOST.atOnce)) {
        const found = some.map((part) =>
          differenceOf(effects[part.kind] as AnyHandler, part, {
            ...contextOf(part.kind, part.owner),
            survey,
          }),
        );
        differences.push(...(await Promise.all(found)).flat());
        next += some.length;
        if (differences.length >= MOST.differences || performance.now() > end) break;
      }
      return { compared: next - from, differences, ...(next < all.length ? { next } : {}) };
    },
  ),
});

async function differenceOf(
  effect: AnyHandler,
  part: ManifestEntry,
  context: HandlerContext,
): Promise<Difference[]> {
  const { step, kind, owner, ref, former } = part;
  if (ref === undefined)
    return [{ change: 'missing', kind, step, how: [`begun by ${owner.operation}, and not finished`] }];
  const plan = parse(resources[kind].plan, part.plan, `the plan of step "${step}"`);
  const all = (await effect.describe(plan, context)).filter(({ leaving }) => leaving !== true);
  const found = all.find((one) => idOf(one.ref) === ref.id) ?? all[0];
  const named = { kind, step, id: cut(ref.id, 60) };
  if (found === undefined)
    return [{ ...named, change: 'missing', how: ['it is gone, or has lost its tags'] }];
  const how = [
    ...(idOf(found.ref) === ref.id ? [] : [`"${idOf(found.ref)}" stands in its place`]),
    ...(former === undefined ? [] : ['a change of it was ended half way']),
    ...found.mismatch,
    ...(found.lacks ?? []).map((what) => `it lacks ${what}`),
  ];
  return how.length === 0 ? [] : [{ ...named, change: 'changed', how: cutLines(how, MOST) }];
}
