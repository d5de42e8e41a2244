/** Checks the Kubernetes version skew between joining machines and existing ones. */
import { type AwsClients, withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { versionSkewProblem } from '../../domain/zone/state/version-skew.ts';
import { imageKubernetesVersions } from '../images/source-image.ts';
import { findZone } from './find-zone.ts';

/**
 * Checks that new machines respect Kubernetes' version skew policy. Each existing machine's version comes from its own
 * image, because after an aborted update some machines might not run the zone's current image.
 *
 * @param known the Kubernetes version of the zone's image, if that image is not baked yet
 * @throws {InvalidInput} naming the machine whose version is incompatible
 */
export async function assertVersionSkew(
  aws: Pick<AwsClients, 'ec2'>,
  { zone, imageId: zoneImageId, made }: ZoneManifest,
  plans: readonly JoinPlan[],
  known?: string,
): Promise<void> {
  // An update replaces all directors before the first worker node joins.
  const [first] = (['director', 'worker'] as const).flatMap((role) =>
    plans.filter(({ machine }) => machine.role === role),
  );
  if (first === undefined) return;
  // During an unfinished upgrade, a worker node does not boot the zone's image.
  const { imageId } = first;
  const others = made.flatMap(({ kind, step, plan }) => {
    const image = kind === 'instance' ? (plan as PlanOf<'instance'>).imageId : imageId;
    return image === imageId ? [] : [{ machine: step.split('/')[1] ?? '', image }];
  });
  if (others.length === 0) return;
  const versions = await imageKubernetesVersions(aws, [imageId, ...others.map(({ image }) => image)]);
  const version = (imageId === zoneImageId ? known : undefined) ?? versions.get(imageId);
  if (version === undefined) return;
  const running = Object.fromEntries(
    others.map(({ machine, image }) => [machine, versions.get(image) ?? version]),
  );
  const expected = versionSkewProblem(first.machine.role, version, running);
  if (expected !== undefined)
    throw new InvalidInput(`zone "${zone}"`, [{ path: 'image', value: imageId, expected }]);
}

/** Repeats the check once the zone is locked, because an upgrade may have ended while the join waited. */
export async function recheckVersionSkew(
  context: ZonewrightContext,
  zone: string,
  plans: readonly JoinPlan[],
): Promise<void> {
  const manifest = await findZone(zone, context);
  await withAws(context, (aws) => assertVersionSkew(aws, manifest, plans));
}
