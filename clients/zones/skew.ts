/** Whether the Kubernetes of machines that join goes with that of those which are there. */
import type { AwsClients } from '../../connections/aws.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { JoinPlan } from '../../domain/zone/operations/join.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { skewOf } from '../../domain/zone/state/version-skew.ts';
import { kubernetesIn } from '../images/source-image.ts';

/**
 * Goes by the image of each machine: after an update that was aborted, that of the zone is not yet theirs.
 *
 * @param known version of the zone's image, where that is still to be baked
 * @throws {InvalidInput} naming the machine that stands against it
 */
export async function mustKeepSkew(
  aws: Pick<AwsClients, 'ec2'>,
  { zone, imageId, made }: ZoneManifest,
  plans: readonly JoinPlan[],
  known?: string,
): Promise<void> {
  const others = made.flatMap(({ kind, step, plan }) => {
    const image = kind === 'instance' ? (plan as PlanOf<'instance'>).imageId : imageId;
    return image === imageId ? [] : [{ machine: step.split('/')[1] ?? '', image }];
  });
  if (others.length === 0) return;
  const versions = await kubernetesIn(aws, [imageId, ...others.map(({ image }) => image)]);
  const version = known ?? versions.get(imageId);
  if (version === undefined) return;
  const running = Object.fromEntries(
    others.map(({ machine, image }) => [machine, versions.get(image) ?? version]),
  );
  // An update has replaced all directors when its first worker joins.
  const role = (['director', 'worker'] as const).find((one) =>
    plans.some(({ machine }) => machine.role === one),
  );
  const expected = role && skewOf(role, version, running);
  if (expected !== undefined)
    throw new InvalidInput(`zone "${zone}"`, [{ path: 'image', value: imageId, expected }]);
}
