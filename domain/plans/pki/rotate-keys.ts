/** Plans `pki rotate`: which phases run, and in which order the machines restart. */
import { InvalidInput, ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { chunksOf } from '../../pagination.ts';
import { describeRotation, remainingPhases, type Rotation } from '../../pki/rotation.ts';
import {
  ROTATION_TARGETS,
  storedKeyOf,
  type RotationPhase,
  type RotationTarget,
} from '../../pki/rotation-names.ts';
import { credentialsOf, type RecordedService } from '../../services/state/record.ts';
import { roleOfMachine } from '../../zone/layout/machine-names.ts';
import { scaledNodesOf } from '../../zone/layout/pools.ts';
import {
  assertZoneActive,
  machineNames,
  resourceRefsByStep,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { certificateAuthorityStepId } from '../../zone/steps/access-steps.ts';
import { certificatesStep } from '../../zone/steps/machine-steps.ts';

export interface RotationRequest {
  /** What to replace. Empty to resume the rotation that is under way. */
  readonly targets: readonly (RotationTarget | 'all')[];
  /** The last phase to run. Default: all that remain. */
  readonly until?: RotationPhase | undefined;
  /** Whether the operation restarts the pods that know only the old Kubernetes CA. */
  readonly restartPods: boolean;
}

export interface RotationPlan {
  readonly zone: string;
  readonly domain: string;
  readonly targets: readonly RotationTarget[];
  /** The rotation that this plan continues. */
  readonly resumes?: Rotation;
  /** The phases that this operation runs. */
  readonly phases: readonly RotationPhase[];
  /** The phases that are left afterwards. */
  readonly left: readonly RotationPhase[];
  readonly restartPods: boolean;
  readonly directors: readonly string[];
  readonly borders: readonly string[];
  /** The batches of worker nodes that restart their units together. */
  readonly workers: readonly (readonly string[])[];
  /** The services with certificates from a rotated CA. The user restarts them after each phase. */
  readonly services: readonly string[];
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/** A fixed number of batches keeps the workflow history bounded. */
const WORKER_BATCHES = 10;

/**
 * @throws {ZonewrightError} `Conflict` if the zone cannot rotate now
 * @throws {InvalidInput} if the zone lacks a target, or `until` is not a remaining phase
 */
export function planRotation(
  manifest: ZoneManifest,
  request: RotationRequest,
  recorded: Readonly<Record<string, RecordedService>>,
): RotationPlan {
  assertZoneActive(manifest);
  const { zone, domain, rotation } = manifest;
  const targets = request.targets.length === 0 ? targetsToResume(manifest) : newTargets(manifest, request);
  const remaining = remainingPhases({ targets, finished: rotation?.finished ?? {} });
  const services = servicesWithCertificatesFrom(targets, recorded);
  const phases = phasesToRun(zone, remaining, request.until, services);
  const workers = signedMachines(manifest, 'worker');
  const plan = {
    zone,
    domain,
    targets,
    ...(rotation && { resumes: rotation }),
    phases,
    left: remaining.slice(phases.length),
    restartPods: request.restartPods && targets.includes('kubernetes-ca') && phases.includes('use'),
    directors: signedMachines(manifest, 'director'),
    borders: signedMachines(manifest, 'border'),
    workers: chunksOf(workers, Math.max(1, Math.ceil(workers.length / WORKER_BATCHES))),
    services,
  };
  return { ...plan, hash: hashOfRotation(manifest, plan) };
}

/** Leaves out the nodes of pools that scale, because they come and go while the rotation waits for its approval. */
function hashOfRotation(manifest: ZoneManifest, plan: Omit<RotationPlan, 'hash'>): string {
  const scaled = scaledNodesOf(manifest);
  const workers = scaled ? plan.workers.flat().filter((machine) => !scaled.includes(machine)) : plan.workers;
  return sha256Hex(canonicalJson({ rotateKeys: { ...plan, workers } }));
}

export const rotationWorkflowId = (zone: string): string => `rotate-${zone}`;

const refusal = (zone: string, because: string): ZonewrightError =>
  new ZonewrightError('Conflict', `Cannot rotate the keys of zone "${zone}": ${because}`, {
    details: { zone },
  });

function targetsToResume({ zone, rotation }: ZoneManifest): readonly RotationTarget[] {
  if (rotation === undefined) throw refusal(zone, 'no rotation is under way, so there is none to resume');
  return rotation.targets;
}

function newTargets(manifest: ZoneManifest, { targets: named }: RotationRequest): RotationTarget[] {
  const { zone, rotation, secretsEncryption, made } = manifest;
  if (rotation !== undefined) throw refusal(zone, describeRotation(zone, rotation));
  // A director that still waits to encrypt Secrets does not follow a rotation.
  if (secretsEncryption === 'started')
    throw refusal(zone, 'its Secrets are not all encrypted yet; run "zonewright zone update" first');
  const refs = resourceRefsByStep(made);
  const available = ROTATION_TARGETS.filter((target) => {
    const key = storedKeyOf(target);
    return key === undefined || refs.has(certificateAuthorityStepId(key));
  });
  const expected = `a key that the zone has: ${available.join(', ')}`;
  const issues = named
    .filter((target) => target !== 'all' && !available.includes(target))
    .map((value) => ({ path: 'targets', value, expected }));
  if (issues.length > 0) throw new InvalidInput(`the rotation of zone "${zone}"`, issues);
  return available.filter((target) => named.includes('all') || named.includes(target));
}

/** A service may read its certificates only at start, so it must restart after each phase before the next begins. */
function phasesToRun(
  zone: string,
  remaining: readonly RotationPhase[],
  until: RotationPhase | undefined,
  services: readonly string[],
): readonly RotationPhase[] {
  const allowed = services.length > 0 ? remaining.slice(0, 1) : remaining;
  if (until === undefined) return allowed;
  if (allowed.includes(until)) return allowed.slice(0, allowed.indexOf(until) + 1);
  const expected = remaining.includes(until)
    ? `"${allowed.join()}": ${services.join(', ')} must be restarted after each phase`
    : `a phase that remains: ${remaining.join(', ')}`;
  throw new InvalidInput(`the rotation of zone "${zone}"`, [{ path: 'until', value: until, expected }]);
}

function servicesWithCertificatesFrom(
  targets: readonly RotationTarget[],
  services: Readonly<Record<string, RecordedService>>,
): string[] {
  const isAffected = (service: RecordedService): boolean =>
    credentialsOf(service)
      .flat()
      .some(({ coordination }) => targets.includes(coordination ? 'discovery-ca' : 'services-ca'));
  return Object.entries(services)
    .flatMap(([name, service]) => (isAffected(service) ? [name] : []))
    .toSorted();
}

/** The machines that have certificates. Any other gets the keys of the current phase when it joins. */
function signedMachines(manifest: ZoneManifest, role: string): string[] {
  const refs = resourceRefsByStep(manifest.made);
  return machineNames(manifest).filter(
    (machine) => roleOfMachine(machine) === role && refs.has(certificatesStep(machine)),
  );
}
