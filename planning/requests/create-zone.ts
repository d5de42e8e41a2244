import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { monthlyCosts, type PriceList, type Costs } from '../../domain/costs.ts';
import type { ParsedShortInput, InputOf, OperationResult } from '../../domain/operations.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { formatZonePlan, type PlanPrintContext } from '../../domain/plans/zone/print-plan.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { assertNoUrlCredentialsInZone } from '../input/credentials-in-files.ts';
import { uploadRecipeForExternalHosts } from '../images/request-bake.ts';
import { readPrices } from '../account/prices.ts';
import { formatQuotaUsage } from '../account/quotas.ts';
import { requireDocument } from '../input/short-input.ts';
import { uploadResourceSecrets } from '../secrets/resource-secrets.ts';
import { firstFreeZoneIndex, assertZoneBelongsToAccount } from '../zones/zone-index.ts';
import { uploadInitialResources } from '../zones/initial-resources.ts';
import { listZoneManifests, readZoneManifest } from '../zones/zone-manifests.ts';
import { assertNoCidrOverlap } from '../zones/placement.ts';
import {
  prepareZone,
  assertSpecMatchesContext,
  UNBAKED_IMAGE_ID,
  type PreparedZone,
} from '../zones/prepare.ts';
import { readZoneSpec, type LoadedZoneSpec } from '../zones/read-spec.ts';
import { documentName, type UserDocument } from '../input/yaml-file.ts';
import { buildBakeOperationRequest } from './bake-ami.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { outsideAccessLines, inheritOutsideAccess } from '../../domain/plans/zone/outside-access.ts';
import { assertOutsideAccessPossible } from '../zones/outside-access.ts';
import type { ZonePlan } from '../../domain/plans/zone/create.ts';
import { computePlan } from '../compute-plan.ts';
import { checkProxyForNewZone, wasProxyJustReached } from '../account/proxy-reachability.ts';
import { assertNetworksAllowed } from '../account/allowed-networks.ts';
import { scalingRangeOf } from '../../domain/plans/zone/scaling.ts';
import { withLiveSizes } from '../../domain/zone/layout/pool-changes.ts';
import { assertZoneFitsVpc } from '../zones/existing-vpc.ts';
import { ageNotes } from '../../domain/zone/state/age.ts';

/** Plans the creation of a zone from a zone file. @throws {InvalidInput} if the file is invalid */
export async function prepare(
  sources: RequestDependencies,
  input: ParsedShortInput<'CreateZone'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'CreateZone'>> {
  const file = requireDocument(input, 'spec', what);
  return prepareCreateZoneFromSpec(sources, await readNewZoneSpec(sources.context, file), documentName(file));
}

/** Another zone may have taken the address range meanwhile. A drill's own VPC is never peered, so it may overlap. */
export async function recheck(
  { context }: RequestDependencies,
  { zone, spec, facts }: InputOf<'CreateZone'>,
): Promise<void> {
  await withAws(context, (aws) => assertZoneFitsVpc(aws, spec, `the zone file of ${zone}`));
  if (facts.drill !== undefined) return;
  const others = await withAws(context, (aws) => listZoneManifests(aws, context.store.bucket));
  assertNoCidrOverlap(`the zone file of ${zone}`, spec, others);
}

/** Reads the zone file of a new zone, and chooses the zone's number if the file has none. */
export const readNewZoneSpec = (context: ZonewrightContext, file: UserDocument): Promise<LoadedZoneSpec> =>
  readZoneSpec(file, () => withAws(context, (aws) => firstFreeZoneIndex(context, aws)));

/**
 * Plans the creation of a zone from a spec that is already loaded.
 *
 * @param file the name of the spec's source, for error messages
 * @param predecessor the zone that the new one replaces or recovers
 * @throws {InvalidInput} if the spec is invalid
 */
export async function prepareCreateZoneFromSpec(
  sources: RequestDependencies,
  read: LoadedZoneSpec,
  file: string,
  predecessor?: ZoneManifest,
): Promise<OperationRequest<'CreateZone'>> {
  const { spec, notes, inherited } = predecessor
    ? inheritOutsideAccess(withLiveSizes(read.spec, predecessor), predecessor, sources.context.store.bucket)
    : { spec: read.spec, notes: [], inherited: [] };
  const prepared = await prepareNewZone(sources, { ...read, spec }, file, predecessor);
  for (const note of ageNotes({ kubernetesVersion: spec.kubernetes.version }, Date.now()))
    sources.progress(`note: ${note}`);
  const facts = { ...prepared.facts, ...(inherited.length > 0 && { inherited }) };
  return createZoneRequest(sources, { ...prepared, facts, notes });
}

/** Checks that the zone can be created, and gathers what its plan needs. @throws {InvalidInput} */
export async function prepareNewZone(
  sources: RequestDependencies,
  read: LoadedZoneSpec,
  file: string,
  predecessor?: ZoneManifest,
): Promise<PricedZone> {
  const { context, tool: resolveTool, progress: onProgress } = sources;
  const prices = await readPrices(context.prices);
  assertNoUrlCredentialsInZone(read.spec, file);
  // Check this first: another environment may have a zone with the same name.
  assertSpecMatchesContext(read.spec, context, file);
  assertZoneBelongsToAccount(read.spec, context, file);
  return withAws(context, async (aws) => {
    mustBeNew(await readZoneManifest(aws, context.store.bucket, zoneName(read.spec.zone)));
    const manifests = await listZoneManifests(aws, context.store.bucket);
    assertNoCidrOverlap(file, read.spec, manifests);
    await assertZoneFitsVpc(aws, read.spec, file);
    await assertOutsideAccessPossible(aws, { file, spec: read.spec, bucket: context.store.bucket });
    await assertNetworksAllowed(sources, aws, read.spec, file);
    return {
      ...(await checkProxyForNewZone(context, manifests)),
      ...(await prepareZone(context, aws, read, file, {
        resolveTool,
        onProgress,
        leaving: predecessor?.made,
      })),
      prices,
      isFirstFree: read.isFirstFree === true,
    };
  });
}

export interface PricedZone extends PreparedZone {
  readonly prices: PriceList;
  /** True if the zone file has no zone number, so the first free number was chosen. */
  readonly isFirstFree: boolean;
  /** True if an instance in AWS must connect to the zone proxy before the zone is built. */
  readonly isProxyUntried: boolean;
  /** Further notes for the plan. */
  readonly notes?: readonly string[];
}

/** @throws {ClientError} if the zone exists, even partly */
function mustBeNew(existing: ZoneManifest | undefined): void {
  if (existing === undefined || existing.state === 'destroyed') return;
  const { zone, domain, state, operation } = existing;
  const by = operation === undefined ? '' : ` by operation "${operation}"`;
  throw new ClientError('refused', `Cannot create zone "${domain}": it is ${state}${by}`, {
    expectation: `a zone that does not exist; inspect this one with "zonewright zone show ${zone}"`,
  });
}

const surroundingsOf = (
  { naming, quotas, spec, facts, prices }: PricedZone,
  costs: Costs,
): PlanPrintContext => ({
  scaling: scalingRangeOf(spec, costs, prices),
  outside: outsideAccessLines(spec, facts.bucket),
  version: spec.kubernetes.version,
  vpc: spec.network.vpc,
  naming,
  quotas: formatQuotaUsage(quotas),
});

/** If the zone's image is not baked yet, the request is provisional: its plan can be approved only after the bake. */
export async function createZoneRequest(
  sources: RequestDependencies,
  priced: PricedZone,
): Promise<OperationRequest<'CreateZone'>> {
  const { context } = sources;
  const prepared = await withLatestProbe(context, priced);
  const { spec, facts, naming, quotas, imageId = UNBAKED_IMAGE_ID } = prepared;
  const zone = zoneName(spec.zone);
  const input = { environment: spec.environment.domain, zone, spec, facts: { ...facts, imageId } };
  const { outline: _outline, waves: _waves, ...plan } = await computePlan(context, 'CreateZone', input);
  const costs = monthlyCosts(plan.steps, plan.region, prepared.prices);
  const surroundings = surroundingsOf(prepared, costs);
  const { domain, hash } = plan;
  const request: OperationRequest<'CreateZone'> = {
    type: 'CreateZone',
    id: `create-${zone}`,
    question: `Create zone ${domain}?`,
    plan: `${formatZonePlan(plan, costs, surroundings)}${notesOn(prepared)}`,
    document: { plan, hash, costs, scaling: surroundings.scaling, naming, quotas, bake: null },
    drawing: { spec, machines: plan.machines.map((machine) => [machine, 'created']) },
    hash,
    input: { ...input, ...(prepared.isProxyUntried && { probeZoneProxy: true }) },
    provide: async () => {
      await withAws(context, async (aws) => {
        await uploadResourceSecrets(aws, context.store.bucket, zone, prepared.resources);
        await uploadInitialResources(aws, context.store.bucket, prepared.resources, zone);
      });
      await uploadRecipeForExternalHosts(context, spec, prepared.bake);
    },
    done: createdText,
  };
  return prepared.imageId === undefined
    ? requestBeforeBake(sources, prepared, request, plan, costs)
    : request;
}

async function withLatestProbe(context: ZonewrightContext, zone: PricedZone): Promise<PricedZone> {
  if (!zone.isProxyUntried) return zone;
  const { bucket, temporal } = zone.facts;
  const wasReached = await withAws(context, (aws) => wasProxyJustReached(aws, bucket, temporal));
  return { ...zone, isProxyUntried: !wasReached };
}

function requestBeforeBake(
  sources: RequestDependencies,
  prepared: PricedZone,
  request: OperationRequest<'CreateZone'>,
  plan: ZonePlan,
  costs: Costs,
): OperationRequest<'CreateZone'> {
  if (prepared.bake === undefined) throw new Error('Cannot bake: the zone has neither an image nor a recipe');
  const { namespace: _namespace, ...zoneProxy } = prepared.facts.temporal;
  const input = { ...prepared.bake.input, ...(prepared.isProxyUntried && { zoneProxy }) };
  const bake = { ...buildBakeOperationRequest(sources, prepared.bake), input };
  const surroundings = surroundingsOf(prepared, costs);
  const text = formatZonePlan(plan, costs, surroundings)
    .replaceAll(UNBAKED_IMAGE_ID, `to be baked first (${bake.id})`)
    .replace(`, plan ${plan.hash.slice(0, 12)}`, '; the plan can be approved once the image is baked');
  return {
    ...request,
    question: `Bake the image of this zone first (${bake.id})?`,
    plan: `${text}${notesOn(prepared)}`,
    document: {
      plan: { ...plan, imageId: null, hash: null },
      hash: null,
      costs,
      scaling: surroundings.scaling,
      naming: prepared.naming,
      quotas: prepared.quotas,
      bake: bake.id,
    },
    needs: { bake, then: ({ imageId }) => createZoneRequest(sources, { ...prepared, imageId }) },
  };
}

/** Notes on consequences of the zone file that may surprise the user. */
const notesOn = ({
  spec: { zone, kubernetes },
  facts,
  imageId,
  imageOwner,
  isFirstFree,
  isProxyUntried,
  notes = [],
}: PricedZone): string =>
  [
    ...notes.map((note) => `note: ${note}\n`),
    ...(isProxyUntried
      ? [
          `note: a temporary instance first connects to the zone proxy at ${facts.temporal.address}; if it cannot, nothing is built\n`,
        ]
      : []),
    ...(kubernetes.networkPolicy === undefined
      ? [
          'note: NetworkPolicies will not be enforced, because the image is not known to support "kubernetes.networkPolicy"\n',
        ]
      : []),
    ...(imageOwner === undefined || imageOwner === facts.accountId
      ? []
      : [`note: image ${imageId} belongs to account ${imageOwner}\n`]),
    ...(kubernetes.encryptSecrets === undefined
      ? [
          'note: Secrets will not be encrypted at rest, because the image is not known to support "kubernetes.encryptSecrets"\n',
        ]
      : []),
    ...(kubernetes.hardened === undefined
      ? [
          'note: the zone will not be hardened, because the image is not known to support "kubernetes.hardened"\n',
        ]
      : []),
    ...(isFirstFree
      ? [
          `note: ${zoneName(zone)} is the first free zone name; add "zone: ${zone}" to the zone file, because later updates require it\n`,
        ]
      : []),
  ].join('');

const createdText = ({ domain, borders, answered }: OperationResult<'CreateZone'>): string =>
  `${domain} is up: pod ${answered.pod} on ${answered.node} responds at ${answered.address}; borders ${borders.join(', ')}`;
