import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { monthlyCosts, type PriceList } from '../../domain/costs.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { printPlan, type Surroundings } from '../../domain/zone/operations/print-plan.ts';
import { zoneName } from '../../domain/zone/spec/spec.ts';
import { refuseZoneCredentials } from '../credentials-in-files.ts';
import { sendRecipeForHosts } from '../images/request-bake.ts';
import { drawPlan } from '../pictures/plan.ts';
import { readPrices } from '../prices.ts';
import { quotasText } from '../quotas.ts';
import { sendResourceSecrets } from '../secrets/resource-secrets.ts';
import { firstFree, mustBeHosted } from '../zones/index-of-zone.ts';
import { sendResources } from '../zones/initial-resources.ts';
import { listManifests, readManifest } from '../zones/manifests.ts';
import { mustBeApart } from '../zones/place.ts';
import { planOf, prepareZone, refuseOtherPlace, UNBAKED, type PreparedZone } from '../zones/prepare.ts';
import { readZoneSpec, type ReadZoneSpec } from '../zones/read-spec.ts';
import { bakeRequest } from './bake-ami.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import type { Sources } from './sources.ts';

/** @throws {InvalidInput} naming what is wrong in the file, before anybody is asked anything */
export const prepareCreateZone = async (
  sources: Sources,
  file: string,
): Promise<OperationRequest<'CreateZone'>> => {
  const { context } = sources;
  const read = await readZoneSpec(file, () => withAws(context, (aws) => firstFree(context, aws)));
  return requestCreation(sources, read, file);
};

/**
 * @param file how to name what was read in messages
 * @throws {InvalidInput} naming what is wrong in it
 */
export async function requestCreation(
  sources: Sources,
  read: ReadZoneSpec,
  file: string,
): Promise<OperationRequest<'CreateZone'>> {
  const { context, tool: resolveTool, progress: onProgress } = sources;
  const prices = await readPrices(context.prices);
  refuseZoneCredentials(read.spec, file);
  // First, since another environment may have a zone of this name, too.
  refuseOtherPlace(read.spec, context, file);
  mustBeHosted(read.spec, context, file);
  return withAws(context, async (aws) => {
    mustBeNew(await readManifest(aws, context.store.bucket, zoneName(read.spec.zone)));
    mustBeApart(file, read.spec, await listManifests(aws, context.store.bucket));
    const prepared = {
      ...(await prepareZone(context, aws, read, file, { resolveTool, onProgress })),
      prices,
      isFirstFree: read.isFirstFree === true,
    };
    const { imageId } = prepared;
    return imageId === undefined ? unbaked(sources, prepared) : requestOf(context, prepared, imageId);
  });
}

interface PricedZone extends PreparedZone {
  readonly prices: PriceList;
  /** The file leaves out which zone it is. */
  readonly isFirstFree: boolean;
}

/** @throws {ClientError} when the zone is there, whatever of it */
function mustBeNew(there: ZoneManifest | undefined): void {
  if (there === undefined || there.state === 'destroyed') return;
  const { zone, domain, state, operation } = there;
  const by = operation === undefined ? '' : ` by operation "${operation}"`;
  throw new ClientError(EXIT.refused, `Cannot create zone "${domain}": it is ${state}${by}`, {
    expectation: `a zone that does not exist; look at this one with "zonewright zone show ${zone}"`,
  });
}

const surroundingsOf = ({ naming, quotas, spec }: PricedZone): Surroundings => ({
  version: spec.kubernetes.version,
  naming,
  quotas: quotasText(quotas),
});

function pricedPlan(prepared: PricedZone, imageId: string) {
  const plan = planOf(prepared, imageId);
  return { plan, costs: monthlyCosts(plan.steps, plan.region, prepared.prices) };
}

function requestOf(
  context: ZonewrightContext,
  prepared: PricedZone,
  imageId: string,
): OperationRequest<'CreateZone'> {
  const { spec, facts, naming, quotas } = prepared;
  const { plan, costs } = pricedPlan(prepared, imageId);
  const { zone, domain, environment, hash } = plan;
  return operationRequest({
    type: 'CreateZone',
    id: `create-${zone}`,
    question: `Create zone ${domain}?`,
    plan: `${printPlan(plan, costs, surroundingsOf(prepared))}${notesOn(prepared)}`,
    document: { plan, hash, costs, naming, quotas, bake: null },
    picture: () =>
      drawPlan(
        spec,
        plan.machines.map((machine) => [machine, 'created']),
      ),
    hash,
    input: { environment, zone, spec, facts: { ...facts, imageId } },
    provide: async () => {
      await withAws(context, async (aws) => {
        await sendResourceSecrets(aws, context.store.bucket, zone, prepared.resources);
        await sendResources(aws, context.store.bucket, prepared.resources);
      });
      await sendRecipeForHosts(context, spec, prepared.bake);
    },
    done: createdText,
  });
}

/** The plan as far as it is known: it can be approved once the image is baked. */
function unbaked(sources: Sources, prepared: PricedZone): OperationRequest<'CreateZone'> {
  if (prepared.bake === undefined) throw new Error('Cannot bake: the zone has neither an image nor a recipe');
  const bake = bakeRequest(sources, prepared.bake);
  const { plan, costs } = pricedPlan(prepared, UNBAKED);
  const text = printPlan(plan, costs, surroundingsOf(prepared))
    .replaceAll(UNBAKED, `to be baked first (${bake.id})`)
    .replace(`, plan ${plan.hash.slice(0, 12)}`, '; the plan can be approved once the image is baked');
  return {
    ...requestOf(sources.context, prepared, UNBAKED),
    question: `Bake the image of this zone first (${bake.id})?`,
    plan: `${text}${notesOn(prepared)}`,
    document: {
      plan: { ...plan, imageId: null, hash: null },
      hash: null,
      costs,
      naming: prepared.naming,
      quotas: prepared.quotas,
      bake: bake.id,
    },
    needs: { bake, then: ({ imageId }) => requestOf(sources.context, prepared, imageId) },
  };
}

/** What people may not expect of the file that they gave. */
const notesOn = ({ spec: { zone }, facts, imageId, imageOwner, isFirstFree }: PricedZone): string =>
  [
    ...(imageOwner === undefined || imageOwner === facts.accountId
      ? []
      : [`note: image ${imageId} belongs to account ${imageOwner}\n`]),
    ...(isFirstFree
      ? [
          `note: ${zoneName(zone)} is the first that is free; "zone: ${zone}" in the file keeps to it, as later changes need\n`,
        ]
      : []),
  ].join('');

const createdText = ({ domain, borders, answered }: ResultOf<'CreateZone'>): string =>
  `${domain} is up: pod ${answered.pod} on ${answered.node} answers at ${answered.address}; borders ${borders.join(', ')}`;
