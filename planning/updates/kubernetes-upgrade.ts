/** The checks and the plan text of a zone update that changes `kubernetes.version`. */
import { type AwsClients, withAws } from '../../connections/aws.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { MINUTE } from '../../domain/durations.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { versionTags } from '../../domain/plans/image/bake.ts';
import { nameOf } from '../../domain/objects/object.ts';
import { objectListOf } from '../../domain/objects/summary.ts';
import { renderedResourcesKey } from '../../domain/zone/kubernetes/initial-resources.ts';
import { isAmongKinds, kindsRemovedBy, type RemovedApiUses } from '../../domain/objects/removed-apis.ts';
import type { RenderedManifestOrChart } from '../../domain/zone/kubernetes/resource-stages.ts';
import type { UpdatePlan } from '../../domain/plans/zone/update.ts';
import { versionChangeIssues, wayBackAfterUpgrade } from '../../domain/plans/zone/upgrade-kubernetes.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { minorVersionOf } from '../../domain/zone/spec/versions.ts';
import { machineKubernetesVersions } from '../../domain/zone/state/kubernetes-versions.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { directorsInZoneManifest } from '../../domain/zone/state/witnesses.ts';
import type { BakeRequest } from '../images/request-bake.ts';
import type { RequestDependencies } from '../sources.ts';
import { describeImageTags } from '../../connections/ec2-readers.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { PlanSources } from '../../domain/plans/planners.ts';

/** Refuses a version before its programs are downloaded for the image. @throws {InvalidInput} */
export function assertVersionCanChange(manifest: ZoneManifest, spec: ZoneSpec, file: string): void {
  const issues = versionChangeIssues(manifest, spec);
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

/** Reads the tags of images. The versions of `imageId` come from `bake`, which might have yet to build that image. */
export const imageTagsWithBake =
  (context: ZonewrightContext, imageId: string, bake: BakeRequest | undefined): PlanSources['imageTags'] =>
  async (id) =>
    bake !== undefined && id === imageId
      ? versionTags(bake.input.content.recipe)
      : (await withAws(context, (aws) => describeImageTags(aws, [id]))).get(id);

export interface RemovedApiReport extends RemovedApiUses {
  /** The objects of the zone file's `resources` that name a removed API. */
  readonly resources: readonly string[];
}

/** Finds the uses of APIs that an upgrade removes. Returns `undefined` unless the plan starts a minor upgrade. */
export async function findRemovedApiUses(
  sources: RequestDependencies,
  aws: AwsClients,
  manifest: ZoneManifest,
  { kubernetes: upgrade }: UpdatePlan,
): Promise<RemovedApiReport | undefined> {
  if (upgrade?.firstMoves === undefined || minorVersionOf(upgrade.from) === minorVersionOf(upgrade.to))
    return undefined;
  const [live, stored] = await Promise.all([
    queryZone(sources, manifest, upgrade.to),
    searchResources(aws, sources.context.store.bucket, manifest, upgrade.to),
  ]);
  return { ...live, resources: stored.resources, unchecked: [...live.unchecked, ...stored.unchecked] };
}

async function queryZone(
  { temporal }: RequestDependencies,
  manifest: ZoneManifest,
  version: string,
): Promise<RemovedApiUses> {
  const { zone } = manifest;
  const unchecked = (why: string): RemovedApiUses => ({
    requested: [],
    objects: objectListOf([]),
    unchecked: [`requests and objects in ${zone}: ${why}`],
  });
  // Imported here, because it loads the Temporal client, which most plans do not need.
  const { runQueryWorkflow } = await import('../zones/inspect.ts');
  const directors = directorsInZoneManifest(manifest).map(({ privateIp }) => privateIp);
  try {
    const input = { zone, version, directors };
    return (
      (await runQueryWorkflow<RemovedApiUses>(await temporal(), 'ListRemovedApiUses', input, 2 * MINUTE)) ??
      unchecked("the zone's Temporal worker is not responding")
    );
  } catch (error) {
    return unchecked(reasonOf(error));
  }
}

/** Searches the zone file's `resources` as they were last rendered and applied. */
async function searchResources(
  aws: AwsClients,
  bucket: string,
  { facts }: ZoneManifest,
  version: string,
): Promise<{ readonly resources: string[]; readonly unchecked: string[] }> {
  const kinds = kindsRemovedBy(version);
  const resources: string[] = [];
  const unchecked: string[] = [];
  for (const { name, digest } of facts?.resources ?? []) {
    const text = await readObjectText(aws, bucket, renderedResourcesKey(digest));
    if (text === undefined)
      unchecked.push(`"${name}" of "resources": the zone store no longer has its objects`);
    else
      for (const object of (JSON.parse(text) as RenderedManifestOrChart).objects)
        if (isAmongKinds(kinds, object))
          resources.push(`${nameOf(object)}, which "${name}" of "resources" has as ${object.apiVersion}`);
  }
  return { resources, unchecked };
}

export function kubernetesUpgradeLines(
  { kubernetes: upgrade, zone }: UpdatePlan,
  manifest: ZoneManifest,
  removedApis: RemovedApiReport | undefined,
): string[] {
  if (upgrade === undefined) return [];
  const { from, to, firstMoves } = upgrade;
  const hosts = machineKubernetesVersions(manifest).filter(({ isHost, version }) => isHost && version !== to);
  return [
    `Kubernetes ${from} → ${to}${firstMoves === undefined ? ', continuing an unfinished upgrade' : ''}: directors one at a time, then borders, then worker nodes`,
    ...(removedApis === undefined ? [] : removedApiLines(to, removedApis)),
    ...hosts.map(
      ({ machine, version }) =>
        `${machine} is a host outside EC2 and keeps ${version}; to upgrade it afterwards, remove it and join it again`,
    ),
    firstMoves === undefined
      ? wayBackAfterUpgrade(zone, upgrade)
      : `Until the first director changes, an abort undoes everything. After that: ${wayBackAfterUpgrade(zone, upgrade)}`,
  ];
}

function removedApiLines(version: string, report: RemovedApiReport): string[] {
  const { requested, objects, resources, unchecked } = report;
  const unlisted = objects.count - objects.first.length;
  const uses = [
    ...requested.map((api) => `clients have requested ${api}`),
    ...objects.first,
    ...(unlisted > 0 ? [`and ${unlisted} more objects`] : []),
    ...resources,
  ];
  const apis = `APIs that Kubernetes 1.${minorVersionOf(version)} removes`;
  return [
    ...(uses.length > 0 ? [`warning: ${apis} are in use:`, ...uses.map((use) => `  ${use}`)] : []),
    ...unchecked.map((what) => `warning: cannot check for ${apis}: ${what}`),
    ...(uses.length + unchecked.length === 0 ? [`no use was found of ${apis}`] : []),
  ];
}
