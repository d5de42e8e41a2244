/** Translates what a Deployment says about its rollout into the keys of a service. */
import { z } from 'zod';
import { defaultSoakSeconds } from '../../../domain/plans/service/rollout-settings.ts';
import { unshareableClaimProblem, type PodTemplate } from '../../../domain/services/spec/deployment.ts';
import { MAX_INSTANCES } from '../../../domain/services/spec/strategy.ts';
import { wholeNumber } from '../../../domain/zone/spec/fields.ts';
import { parseIn, refusal, type ManifestObject } from '../../applications/read.ts';
import { targets, usedBy, valueAt } from '../../../domain/applications/references.ts';
import { readDeployment } from '../../applications/checks.ts';

const replicasSchema = wholeNumber(1, MAX_INSTANCES).default(1);

const AS_IT_IS =
  'To apply this Deployment as it is, name only the others in a services file with "from", or use "resources" in the zone file';

/** The parts of a Deployment's spec that StatefulSets can reproduce. */
const limitsSchema = z.object({
  spec: z.object({
    replicas: replicasSchema,
    strategy: z
      .object({
        type: z
          .literal('RollingUpdate', {
            error: `"RollingUpdate", because old and new pods run side by side during a roll. ${AS_IT_IS}`,
          })
          .optional(),
      })
      .optional(),
    paused: z.literal(false, { error: 'false; "zonewright op pause" pauses a roll' }).optional(),
  }),
});
const autoscalerSchema = z.object({ spec: z.object({ minReplicas: replicasSchema }) });

export interface DeploymentRollout {
  readonly template: PodTemplate;
  /** With an autoscaler, its minimum. */
  readonly replicas: number;
  readonly strategy: Readonly<Record<string, string | number>>;
}

/**
 * @param beside the other objects of its namespace
 * @throws {InvalidInput} if the Deployment cannot be rolled
 */
export function rolloutOf(deployment: ManifestObject, beside: readonly ManifestObject[]): DeploymentRollout {
  assertCanRunTwice(deployment, beside);
  const { template, strategy, minReadySeconds } = readDeployment(deployment);
  const { spec } = parseIn(deployment, limitsSchema);
  const replicas = autoscalerMinimum(deployment, beside) ?? spec.replicas;
  // There may be no nodes for a second set of pods that exclude each other, so use the limits of Kubernetes.
  const isExclusive =
    valueAt(template, 'spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution') !==
    undefined;
  const limits = strategy.rollingUpdate ?? (isExclusive ? {} : undefined);
  return {
    template,
    replicas,
    strategy: {
      ...(limits && { surge: limits.maxSurge ?? '25%', max_unavailable: limits.maxUnavailable ?? '25%' }),
      ...(minReadySeconds > defaultSoakSeconds({}) && { soak_seconds: minReadySeconds }),
    },
  };
}

function assertCanRunTwice(deployment: ManifestObject, beside: readonly ManifestObject[]): void {
  for (const one of usedBy(deployment.object, beside)) {
    const expected = unshareableClaimProblem(one.object['spec']);
    if (expected !== undefined)
      throw refusal(
        deployment,
        'claimName',
        one.object.metadata.name,
        `a claim that is ${expected}. ${AS_IT_IS}`,
      );
  }
}

function autoscalerMinimum(
  deployment: ManifestObject,
  beside: readonly ManifestObject[],
): number | undefined {
  const scalers = beside.filter(({ object }) => targets(object, deployment.object));
  const other = scalers.find(({ object }, at) => at > 0 || object.kind !== 'HorizontalPodAutoscaler');
  if (other)
    throw refusal(
      other,
      'kind',
      other.object.kind,
      'one HorizontalPodAutoscaler: the pods belong to StatefulSets, so nothing else can target the Deployment',
    );
  return scalers[0] && parseIn(scalers[0], autoscalerSchema).spec.minReplicas;
}
