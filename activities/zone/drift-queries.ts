import { Context } from '@temporalio/activity';
import { chunksOf } from '../../domain/pagination.ts';
import { truncate, truncateLines } from '../../domain/text/truncate.ts';
import { parse } from '../../domain/input/parse.ts';
import { PKI_KINDS, resources, KINDS_HANDLED_ON_BORDER, type Kind } from '../../domain/resources/index.ts';
import type { ResourceDrift } from '../../domain/operations/zone.ts';
import { manifestKey, assertZoneActive, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { createHandlerContext } from '../runtime/handler-context.ts';
import { resourceIdOf, type HandlerContext, type ResourceHandlers } from '../runtime/handler-types.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { describeExposure } from './exposure.ts';
import type { AnyResourceHandler } from './sweep-queries.ts';
import type { Client } from '@temporalio/client';
import { findMissingAutomation } from '../../connections/state/missing-automation.ts';

export interface DriftPage {
  readonly compared: number;
  readonly differences: readonly ResourceDrift[];
  /** Index at which the next page starts. Absent on the last page. */
  readonly next?: number;
  /** On the first page: the rules that open machines to the internet. Absent if there are none. */
  readonly exposure?: readonly string[];
}

/** Limits that keep one page of drift results within Temporal's payload size and the activity timeout. */
const PAGE_LIMITS = { differences: 20, lines: 4, characters: 160, atOnce: 10, ms: 20_000 };
/** Resource kinds that the drift check skips: only pki workers can read keys, and `zone health` covers the cluster. */
const SKIPPED_KINDS: readonly Kind[] = [...PKI_KINDS, ...KINDS_HANDLED_ON_BORDER];

export const automationQueries = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  /** Describes the schedules and the watch that the zone file asks for and Temporal lacks. */
  'automation.missing': asActivity(
    'check the schedules and the watch',
    async ({ zone }: { readonly zone: string }) => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
      return (await findMissingAutomation(async () => temporal, manifest)).warnings;
    },
  ),
});

export const driftQueries = (
  { s3, ec2 }: Pick<WorkerAwsClients, 's3' | 'ec2'>,
  handlers: Partial<ResourceHandlers>,
  { bucket }: Pick<ActivitySettings, 'bucket'>,
) => ({
  /** Compares one page of the manifest's resources with AWS, using each resource handler's `describe`. */
  'parts.drift': asActivity(
    'compare the resources of the zone with its zone manifest',
    async ({ zone, from }: { readonly zone: string; readonly from: number }): Promise<DriftPage> => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
      assertZoneActive(manifest);
      const all = manifest.made.filter(({ kind }) => !SKIPPED_KINDS.includes(kind));
      const survey = new Map();
      const end = performance.now() + PAGE_LIMITS.ms;
      const differences: ResourceDrift[] = [];
      let next = from;
      for (const batch of chunksOf(all.slice(from), PAGE_LIMITS.atOnce)) {
        const found = batch.map((entry) =>
          differenceOf(handlers[entry.kind] as AnyResourceHandler, entry, {
            ...createHandlerContext(entry.kind, entry.owner),
            survey,
          }),
        );
        differences.push(...(await Promise.all(found)).flat());
        next += batch.length;
        if (differences.length >= PAGE_LIMITS.differences || performance.now() > end) break;
      }
      const exposure = from === 0 ? await describeExposure(ec2, manifest.made, signal) : [];
      return {
        compared: next - from,
        differences,
        ...(next < all.length ? { next } : {}),
        ...(exposure.length > 0 && {
          exposure: truncateLines(exposure, { ...PAGE_LIMITS, lines: PAGE_LIMITS.differences }),
        }),
      };
    },
  ),
});

async function differenceOf(
  handler: AnyResourceHandler,
  entry: ManifestEntry,
  context: HandlerContext,
): Promise<ResourceDrift[]> {
  const { step, kind, owner, ref, former } = entry;
  if (ref === undefined)
    return [
      { change: 'missing', kind, step, how: [`${owner.operation} started to create it but did not finish`] },
    ];
  const plan = parse(resources[kind].plan, entry.plan, `the plan of step "${step}"`);
  const all = (await handler.describe(plan, context)).filter(({ leaving }) => leaving !== true);
  const found = all.find((one) => resourceIdOf(one.ref) === ref.id) ?? all[0];
  const named = { kind, step, id: truncate(ref.id, 60) };
  if (found === undefined)
    return [{ ...named, change: 'missing', how: ['it is gone, or has lost its tags'] }];
  const how = [
    ...(resourceIdOf(found.ref) === ref.id ? [] : [`it was replaced by "${resourceIdOf(found.ref)}"`]),
    ...(former === undefined ? [] : ['an update to it was interrupted']),
    ...found.mismatch,
    ...(found.lacks ?? []).map((what) => `it lacks ${what}`),
  ];
  return how.length === 0 ? [] : [{ ...named, change: 'changed', how: truncateLines(how, PAGE_LIMITS) }];
}
