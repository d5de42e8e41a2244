/** Translates what a Deployment says about its rollout into the keys of a service. */
import { z } from 'zod';
import { systemNamespaceProblem } from '../../../domain/services/plan/manifests.ts';
import { defaultSoakSeconds } from '../../../domain/services/plan/rollout-settings.ts';
import {
  podTemplateSchema,
  unshareableClaimProblem,
  type PodTemplate,
} from '../../../domain/services/spec/deployment.ts';
import { MAX_INSTANCES } from '../../../domain/services/spec/strategy.ts';
import { wholeNumber } from '../../../domain/zone/spec/fields.ts';
import { parseIn, refusal, type ManifestObject } from './read.ts';
import { targets, usedBy, valueAt } from './references.ts';

const countOrPercentage = z
  .union([z.int().min(0), z.string().regex(/^\d+%$/)], { error: 'a number, or a percentage such as "25%"' })
  .default('25%');
const rollingUpdateSchema = z.strictObject({
  maxSurge: countOrPercentage,
  maxUnavailable: countOrPercentage,
});
const replicasSchema = wholeNumber(1, MAX_INSTANCES).default(1);

const AS_IT_IS =
  'To apply this Deployment as it is, name only the others in a services file with "from", or use "resources" in the zone file';

const deploymentSchema = z.object({
  spec: z.strictObject({
    replicas: replicasSchema,
    selector: z.looseObject({ matchLabels: z.record(z.string(), z.string()).default({}) }),
    template: podTemplateSchema,
    strategy: z
      .strictObject({
        type: z
          .literal('RollingUpdate', {
            error: `"RollingUpdate", because old and new pods run side by side during a roll. ${AS_IT_IS}`,
          })
          .optional(),
        rollingUpdate: rollingUpdateSchema.optional(),
      })
      .default({}),
    minReadySeconds: z.int().min(0).default(0),
    paused: z.literal(false, { error: 'false; "zonewright op pause" pauses a roll' }).optional(),
    progressDeadlineSeconds: z.int().optional(),
    revisionHistoryLimit: z.int().optional(),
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
  const { spec } = parseIn(deployment, deploymentSchema);
  const { template, selector, minReadySeconds } = spec;
  for (const [key, value] of Object.entries(selector.matchLabels))
    if (template.metadata.labels[key] !== value)
      throw refusal(deployment, `spec.selector.matchLabels.${key}`, value, 'a label of the pod template');
  const replicas = autoscalerMinimum(deployment, beside) ?? spec.replicas;
  // There may be no nodes for a second set of pods that exclude each other, so use the limits of Kubernetes.
  const isExclusive =
    valueAt(template, 'spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution') !==
    undefined;
  const limits = spec.strategy.rollingUpdate ?? (isExclusive ? rollingUpdateSchema.parse({}) : undefined);
  return {
    template,
    replicas,
    strategy: {
      ...(limits && { surge: limits.maxSurge, max_unavailable: limits.maxUnavailable }),
      ...(minReadySeconds > defaultSoakSeconds({}) && { soak_seconds: minReadySeconds }),
    },
  };
}

function assertCanRunTwice(deployment: ManifestObject, beside: readonly ManifestObject[]): void {
  const problem = systemNamespaceProblem(deployment.namespace);
  if (problem !== undefined) throw refusal(deployment, 'metadata.namespace', deployment.namespace, problem);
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
