import { resolve } from 'node:path';
import type { Client } from '@temporalio/client';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { borderTemporalEndpoint } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { scheduleKey } from '../../domain/schedules.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import { BUILTIN_RECIPE } from '../../domain/recipe.ts';
import { isOlderRelease, ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { ruleDiffLines } from '../../domain/zone/state/amend.ts';
import { monitoringDataLossLines } from '../../domain/zone/state/monitoring-data.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { MigratePlan, MigrateRequest } from '../../domain/plans/zone/migrate.ts';
import { zonewrightVersionOfImage } from '../../domain/zone/state/releases.ts';
import { uploadRecipeForExternalHosts } from '../images/request-bake.ts';
import { recipeFolderOf } from '../recipes/read-recipe.ts';
import { assertTemporalTlsTrusted } from '../account/temporal-identity.ts';
import { describeImageTags } from '../../connections/ec2-readers.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { listZoneMachines, describeMachineStates } from '../zones/machines.ts';
import { resolveZoneImage, UNBAKED_IMAGE_ID } from '../zones/prepare.ts';
import { buildBakeOperationRequest } from './bake-ami.ts';
import { assertImageAndInstanceTypesAvailable } from './node-join.ts';
import { machineDestructionLines } from './node-remove.ts';
import type { OperationRequest, OperationSpecificInput } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { sameAddressReplacementText } from '../updates/update-plan.ts';
import { getScheduleDetails, listSchedules } from '../runs/read-schedules.ts';
import { AMI_ID } from '../../domain/aws/identifiers.ts';
import { computePlan } from '../compute-plan.ts';

/**
 * Plans the migration of a zone to this release.
 *
 * @throws {ClientError} if there is no such zone, or it is not clear which image its borders should get
 */
export async function prepare(
  sources: RequestDependencies,
  { zone: name, ...options }: ParsedShortInput<'MigrateZone'>,
): Promise<OperationRequest<'MigrateZone'>> {
  const { context } = sources;
  const manifest = await findActiveZone(name, context);
  const { zone, environment } = manifest;
  const client = await sources.temporal();
  await assertTemporalTlsTrusted(context);
  return withAws(context, async (aws) => {
    const image = await chooseImage(sources, aws, manifest, options.image);
    const wanted = {
      temporal: borderTemporalEndpoint(context),
      schedules: await oldSchedules(client, aws, { bucket: context.store.bucket, zone }),
      directorsDown: options.directorsDown || (await areDirectorsDown(aws, manifest)),
    };
    const provide = () => uploadRecipeForExternalHosts(context, manifest.spec, image?.bake);
    const planWith = async (imageId: string) => {
      const input = { environment, zone, bucket: context.store.bucket, ...wanted, imageId };
      const migration = await computePlan(context, 'MigrateZone', input, { manifest: async () => manifest });
      return { migration, request: requestOf(manifest, input, migration, provide) };
    };
    const imageId = image === undefined ? manifest.imageId : (image.imageId ?? UNBAKED_IMAGE_ID);
    const { migration, request: initial } = await planWith(imageId);
    const joins = migration.borders.map(({ join }) => join);
    if (joins.length > 0)
      await assertImageAndInstanceTypesAvailable(aws, { ...manifest, imageId }, joins, image);
    if (image?.bake === undefined || image.imageId !== undefined) return initial;
    const bake = buildBakeOperationRequest(sources, image.bake);
    const plan = initial.plan.replaceAll(UNBAKED_IMAGE_ID, `to be baked first (${bake.id})`);
    return {
      ...initial,
      plan,
      needs: { bake, then: async (baked) => (await planWith(baked.imageId)).request },
    };
  });
}

/** Lists the ids of the zone's schedules in the old format: with a `retention` input, or no copy in the zone store. */
async function oldSchedules(
  client: Client,
  aws: Pick<AwsClients, 's3'>,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
): Promise<string[]> {
  const found: string[] = [];
  for (const { id } of (await listSchedules(client)).filter((schedule) => schedule.zone === zone)) {
    const { input } = await getScheduleDetails(client, id);
    const hasRetention = input instanceof Object && 'retention' in input;
    if (hasRetention || (await readObjectText(aws, bucket, scheduleKey(id))) === undefined) found.push(id);
  }
  return found;
}

/** Chooses the image for the zone's new borders. Returns `undefined` if the zone keeps its current image. */
async function chooseImage(
  { context, tool, progress }: RequestDependencies,
  aws: AwsClients,
  { zone, spec, imageId }: ZoneManifest,
  given: string | undefined,
): Promise<Awaited<ReturnType<typeof resolveZoneImage>> | undefined> {
  if (given === undefined && (await releaseOfImage(aws, imageId)) === ZONEWRIGHT_VERSION) return undefined;
  // Using the built-in recipe instead of a custom one would silently drop the customizations.
  if (given === undefined && spec.image.recipe !== BUILTIN_RECIPE)
    throw new ClientError(
      'usage',
      `Cannot choose a new image for zone "${zone}": it does not use ${BUILTIN_RECIPE}`,
      {
        expectation: `--image with the folder of its recipe, an AMI that this zonewright version baked, or ${BUILTIN_RECIPE}`,
      },
    );
  const image = given ?? BUILTIN_RECIPE;
  const isAmi = AMI_ID.test(image);
  const release = isAmi ? await releaseOfImage(aws, image) : undefined;
  if (release !== undefined && isOlderRelease(release, ZONEWRIGHT_VERSION))
    throw new ClientError(
      'usage',
      `Cannot migrate to image "${image}": it was baked by the older zonewright ${release}`,
      {
        expectation: `an image baked by zonewright ${ZONEWRIGHT_VERSION}, or a recipe`,
      },
    );
  const read = isAmi
    ? { spec: { ...spec, image: { id: image } } }
    : { spec: { ...spec, image: { recipe: image } }, recipeFolder: resolve(recipeFolderOf(image)) };
  return resolveZoneImage(context, aws, read, '--image', { resolveTool: tool, onProgress: progress });
}

const releaseOfImage = async (aws: AwsClients, imageId: string): Promise<string | undefined> =>
  zonewrightVersionOfImage((await describeImageTags(aws, [imageId])).get(imageId) ?? {});

/** True if too few directors are running for etcd to have a quorum. */
async function areDirectorsDown(aws: AwsClients, manifest: ZoneManifest): Promise<boolean> {
  const directors = listZoneMachines(manifest).filter(({ role }) => role === 'director');
  const running = (await describeMachineStates(aws, directors)).filter(({ state }) => state === 'running');
  return running.length <= directors.length / 2;
}

function requestOf(
  manifest: ZoneManifest,
  input: OperationSpecificInput<'MigrateZone'> & MigrateRequest,
  { fallback: _fallback, ...plan }: MigratePlan,
  provide: () => Promise<void>,
): OperationRequest<'MigrateZone'> {
  const { zone, domain } = manifest;
  const { imageId, temporal, schedules, directorsDown }: MigrateRequest = input;
  const wanted = { temporal, schedules, directorsDown, imageId };
  const changes = changeLines(manifest, wanted, plan);
  const summary =
    changes.length === 0
      ? [`${domain} needs no migration`]
      : [`${domain}, plan ${plan.hash.slice(0, 12)}`, ...changes];
  return {
    type: 'MigrateZone',
    id: `migrate-${zone}`,
    question: `Migrate ${domain}?`,
    plan: summary.join('\n'),
    destroys: plan.borders.flatMap(({ remove }) => machineDestructionLines(manifest, remove)),
    document: { ...wanted, ...plan },
    hash: plan.hash,
    input,
    provide,
    ...(changes.length === 0 ? { already: { zone, authorities: [], schedules: [], borders: [] } } : {}),
    done: ({ borders }) =>
      [
        `${domain} is migrated; borders replaced: ${borders.join(', ') || 'none'}`,
        ...(wanted.directorsDown && borders.length > 0 ? [afterDirectorsReturn(zone)] : []),
      ].join('\n'),
  };
}

const afterDirectorsReturn = (zone: string): string =>
  `Restore etcd or start the directors, then run "zonewright migrate ${zone}" again to finish registering the new borders.`;

function changeLines(
  { zone, imageId, facts, spec, made }: ZoneManifest,
  wanted: MigrateRequest,
  { authorities, rules, borders, register }: MigratePlan,
): string[] {
  const lines: string[] = [];
  if (authorities.length > 0)
    lines.push(`create certificate authorities: ${authorities.map(({ step }) => step).join(', ')}`);
  for (const id of wanted.schedules)
    lines.push(
      `rewrite schedule ${id}; the zone's retention rules will keep at least the backups that the schedule kept`,
    );
  if (facts?.temporal.address !== wanted.temporal.address)
    lines.push(
      `new borders reach Temporal at ${wanted.temporal.address} instead of ${facts?.temporal.address}`,
    );
  for (const group of rules)
    lines.push(`security group of ${group.owner.role}s:`, ...ruleDiffLines(group).map((line) => `  ${line}`));
  if (imageId !== wanted.imageId)
    lines.push(
      `new image of the zone: ${wanted.imageId}; it was ${imageId}`,
      '  directors and worker nodes keep running; the next "zonewright zone update" replaces them',
    );
  for (const { step } of register) lines.push(`register ${step.split('/')[1]} in service discovery`);
  for (const { remove, inSlot } of borders)
    lines.push(
      `replace ${remove.machine} (cannot be undone), ${sameAddressReplacementText(remove, inSlot, spec)}`,
      ...monitoringDataLossLines(remove.machine, made),
    );
  if (wanted.directorsDown && borders.length > 0)
    lines.push(`The directors are down, so new borders route no requests yet. ${afterDirectorsReturn(zone)}`);
  return lines;
}
