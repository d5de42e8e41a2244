import { ClientError } from '../../connections/errors.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { resumeCommandLine } from '../../domain/pki/rotation.ts';
import { phasesOf, type RotationPhase, type RotationTarget } from '../../domain/pki/rotation-names.ts';
import { rotationWorkflowId, type RotationPlan } from '../../domain/plans/pki/rotate-keys.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import { computePlan } from '../compute-plan.ts';

/** Plans a rotation, or the rest of the one that is under way. */
export async function prepare(
  { context }: RequestDependencies,
  { zone: name, targets = [], resume = false, until, restartPods = true }: ParsedShortInput<'RotateKeys'>,
): Promise<OperationRequest<'RotateKeys'>> {
  if (resume === targets.length > 0)
    throw new ClientError('usage', `Cannot rotate the keys of zone "${name}"`, {
      expectation: 'either what to replace, such as "kubernetes-ca" or "all", or --resume',
    });
  const manifest = await findActiveZone(name, context);
  await assertSupportedZone(context, manifest, 'RotateKeys');
  const request = { targets: [...targets], restartPods, ...(until && { until }) };
  const { zone, domain, environment } = manifest;
  const input = { environment, zone, bucket: context.store.bucket, ...request };
  const plan = await computePlan(context, 'RotateKeys', input, { manifest: async () => manifest });
  return {
    type: 'RotateKeys',
    id: rotationWorkflowId(zone),
    question: `Rotate ${plan.targets.join(', ')} of ${domain}?`,
    plan: rotationPlanText(plan),
    document: plan,
    hash: plan.hash,
    input,
    done: (result) => resultText(result, plan.services),
  };
}

const PHASE_SUMMARIES: Readonly<Record<RotationPhase, string>> = {
  trust: 'create the new keys, and accept them besides the old ones',
  use: 'switch to the new keys',
  drop: 'stop accepting the old keys',
};

/** What a user must know before a phase, by target. */
const EFFECTS: Readonly<Record<RotationPhase, Partial<Record<RotationTarget, string>>>> = {
  trust: {},
  use: {
    'kubernetes-ca': 'kubeconfigs from before the rotation stop working',
    'ssh-hosts-ca': 'SSH configurations from before the rotation stop working',
    'service-account': 'pods and the Secrets of service accounts get new tokens',
  },
  drop: {
    'kubernetes-ca': 'client certificates from the old Kubernetes CA are refused',
    'service-account': 'tokens that the old key signed are refused, including copies outside the cluster',
    'secrets-encryption': 'every Secret is rewritten; the old key stays in the zone store for older backups',
  },
};

export function rotationPlanText(plan: RotationPlan): string {
  const { domain, targets, phases, left, directors, borders, workers, services, hash } = plan;
  const phaseLines = phases.flatMap((phase) => {
    const effects = [
      phase === phasesOf(targets)[0] &&
        targets.includes('machine-keys') &&
        'each machine replaces its private keys',
      phase === 'use' &&
        plan.restartPods &&
        'Deployments, DaemonSets and StatefulSets whose pods know only the old CA are restarted',
      ...targets.map((target) => EFFECTS[phase][target]),
    ];
    return [`${phase}: ${PHASE_SUMMARIES[phase]}`, ...effects.flatMap((line) => (line ? [`  ${line}`] : []))];
  });
  const revokesNothing = targets.includes('machine-keys') && phasesOf(targets).length === 1;
  return [
    `${plan.resumes ? 'resume rotating' : 'rotate'} ${targets.join(', ')} of ${domain}, plan ${hash.slice(0, 12)}`,
    ...phaseLines,
    `in each phase, the units that use these keys restart: on ${[...directors, ...borders].join(', ')} in turn, then on the worker nodes (${workers.flat().length}), ${workers[0]?.length ?? 0} at a time`,
    ...(directors.length < 3
      ? ['the zone has fewer than three directors, so its Kubernetes API may pause in each phase']
      : []),
    ...(revokesNothing
      ? ['the old certificates stay valid until they expire; to revoke them, rotate "all"']
      : []),
    ...(services.length > 0 ? [`restart these services after each phase: ${services.join(', ')}`] : []),
    ...(left.length > 0 ? [`stops before: ${left.join(', ')}`] : []),
  ].join('\n');
}

function resultText(
  { zone, targets, phases, left, backup }: OperationResult<'RotateKeys'>,
  services: readonly string[],
): string {
  const next = [
    ...services.map((service) => `zonewright service restart ${zone} ${service}`),
    // A recovery set holds the zone's keys, so only a new backup can bring back the new ones.
    ...(left.length > 0 ? [resumeCommandLine(zone)] : backup ? [] : [`zonewright etcd backup ${zone}`]),
  ];
  const saved = backup ? `; backup ${backup} holds the new keys` : '';
  const done = left.length > 0 ? `finished phase "${phases.at(-1)}" for` : 'rotated';
  return [
    `${done} ${targets.join(', ')} of ${zone}${saved}${next.length > 0 ? '; next:' : ''}`,
    ...next.map((line) => `  ${line}`),
  ].join('\n');
}
