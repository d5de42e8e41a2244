/** Plans what an update goes back to if the zone's only border, or a missing one, does not come up. No hash covers it. */
import { withKubernetesDefaults } from '../../zone/spec/new-zone-defaults.ts';
import { existingZoneSpecSchema, type ZoneSpec } from '../../zone/spec/spec.ts';
import { machineKubernetesVersions, withUpgradedKubernetes } from '../../zone/state/kubernetes-versions.ts';
import type { ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { RenderUserData } from '../../zone/steps/machine-steps.ts';
import { planProvenRelaunch, replacesOnlyBorder, type Relaunch } from '../node/fallback.ts';
import type { RecordedSettings } from './director-fallback.ts';
import { manifestWithRequest } from './update-settings.ts';
import type { UpdatePlan, UpdateRequest } from './update.ts';

export interface BorderFallback {
  readonly machine: string;
  /** Empty if no other settings are known to have worked. */
  readonly relaunches: readonly Relaunch[];
  /**
   * What the zone manifest goes back to. Absent if a director has the new image or settings by then. The border then counts
   * as outdated instead.
   */
  readonly previous?: RecordedSettings | undefined;
}

export function planBorderFallback(
  manifest: ZoneManifest,
  request: UpdateRequest,
  { moves, missingBorders }: Pick<UpdatePlan, 'moves' | 'missingBorders'>,
  userDataOf: RenderUserData,
): BorderFallback | undefined {
  const machine = (missingBorders ? moves[0] : moves.find(replacesOnlyBorder))?.remove?.machine;
  if (machine === undefined) return undefined;
  const { imageId } = request;
  const spec = withKubernetesDefaults(request.spec, manifest.spec.kubernetes);
  const upgraded = withUpgradedKubernetes(manifest, {
    version: spec.kubernetes.version,
    image: spec.image,
    imageId,
  });
  const relaunch = planProvenRelaunch(
    manifestWithRequest(upgraded, { ...request, spec }),
    machine,
    userDataOf,
  );
  const isFirstWithImage =
    imageId !== manifest.imageId &&
    !moves.some(({ join }) => join?.machine.role === 'director') &&
    !machineKubernetesVersions(manifest).some(({ source }) => source === imageId);
  // A missing border is launched before the zone manifest has the new settings.
  const previous = isFirstWithImage && !missingBorders ? withPreviousImage(spec, manifest) : undefined;
  return { machine, relaunches: relaunch ? [relaunch] : [], previous };
}

/** The settings that may have needed the new image go back with it. Labels, tags and schedules have changed by then. */
function withPreviousImage(wanted: ZoneSpec, { spec, imageId }: ZoneManifest): RecordedSettings | undefined {
  const { image, monitoring, alerts, https, signIn, ingress } = spec;
  const kubernetes = { ...wanted.kubernetes, kubelet: spec.kubernetes.kubelet };
  const previous = { ...wanted, image, monitoring, alerts, https, signIn, ingress, kubernetes };
  return existingZoneSpecSchema.safeParse(previous).success ? { spec: previous, imageId } : undefined;
}
