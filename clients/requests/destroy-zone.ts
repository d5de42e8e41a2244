import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { leadsTo } from '../../domain/environment.ts';
import { destroyHash, planDestroy } from '../../domain/zone/operations/destroy.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { stillLedText, unseenText, type StillLed } from '../../domain/zone/dns/live-records.ts';
import { table } from '../terminal/output.ts';
import { namesLedTo, readEnvironment } from '../zones/environment.ts';
import { findZone } from '../zones/find-zone.ts';
import { operationRequest, type OperationRequest } from './request.ts';
import type { Sources } from './sources.ts';
import { clusterMadeIn, endingLines } from './zone-ending.ts';
import { readZoneStateIn } from '../services/zone-state.ts';

/** @throws {ClientError} when there is no such zone, it is destroyed already, or the names of the environment lead to it */
export async function prepareDestroyZone(
  sources: Sources,
  name: string,
): Promise<OperationRequest<'DestroyZone'>> {
  const { context } = sources;
  const manifest = await findZone(name, context);
  const { zone, domain, environment, state } = manifest;
  if (state === 'destroyed')
    throw new ClientError(EXIT.refused, `Cannot destroy zone "${domain}": it is destroyed already`);
  const unseen = unseenText(zone, await mustLeadElsewhere(context, manifest));
  const [services, inCluster] = await Promise.all([
    servicesIn(context, manifest),
    clusterMadeIn(sources, zone),
  ]);
  const layers = goingIn(manifest);
  const parts = layers.flat();
  const hash = destroyHash(manifest);
  return operationRequest({
    type: 'DestroyZone',
    id: `destroy-${zone}`,
    question: `Destroy zone ${domain} with its ${parts.length} parts?`,
    plan: [
      goingText(layers),
      ...endingLines(manifest, services, inCluster),
      ...(unseen === undefined ? [] : [unseen]),
    ].join('\n'),
    document: { zone, hash, layers, services, inCluster: inCluster ?? null },
    hash,
    input: { zone, environment, bucket: context.store.bucket },
    done: ({ removed, left }) =>
      `${domain} is gone (${removed} parts); ${left === undefined ? 'nothing is left' : `what its cluster has made stays in the account: ${left}`}`,
  });
}

/** A zone whose record is damaged can still be destroyed. */
const servicesIn = (context: ZonewrightContext, manifest: ZoneManifest): Promise<string[]> =>
  withAws(context, (aws) => readZoneStateIn(aws, context.store.bucket, manifest)).then(
    ({ recorded }) => Object.keys(recorded).toSorted(),
    (error: Error) => [`unknown (${error.message})`],
  );

interface Going {
  readonly step: string;
  readonly kind: string;
  /** `begun` where nobody knows whether it is there. */
  readonly id: string;
}

/** What goes with a zone, in layers: each is gone before the next. */
export const goingIn = (manifest: ZoneManifest): readonly (readonly Going[])[] =>
  planDestroy(manifest).map((layer) =>
    layer.map(({ step, kind, ref }) => ({ step, kind, id: ref?.id ?? 'begun' })),
  );

export const goingText = (layers: readonly (readonly Going[])[]): string =>
  table(
    ['step', 'kind', 'id'],
    layers.flat().map(({ step, kind, id }) => [step, kind, id]),
  );

/** Who is given the addresses of a zone after it would be given the names that still lead there, too. */
async function mustLeadElsewhere(context: ZonewrightContext, manifest: ZoneManifest): Promise<StillLed> {
  const { zone, domain } = manifest;
  const [record, led] = await withAws(context, (aws) =>
    Promise.all([readEnvironment(aws, context.store.bucket), namesLedTo(aws, context, manifest)]),
  );
  const refuse = (why: string, expectation: string) =>
    new ClientError(EXIT.refused, `Cannot destroy zone "${domain}": ${why}`, { expectation });
  const why = leadsTo(zone, record);
  if (why !== undefined)
    throw refuse(why, `another zone promoted before, or "zonewright zone promote ${zone} --withdraw"`);
  const records = stillLedText(led);
  if (records !== undefined) throw refuse(records, 'them changed or deleted before');
  return led;
}
