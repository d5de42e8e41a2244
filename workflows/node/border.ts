/**
 * Moves traffic to and from a border through the zone's public DNS records and load balancer, and registers borders in
 * service discovery. A border receives traffic only while its router responds.
 */
import { isCancellation, sleep, TemporalFailure } from '@temporalio/workflow';
import { borderKey } from '../../domain/discovery/keys.ts';
import { resolveOutputs, type PlannedStep, type StepOutputs } from '../../domain/plan.ts';
import { discoveryMember } from '../../domain/resources/discovery-member.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { planResourceUpdate } from '../../domain/zone/state/amend.ts';
import { balancerStep } from '../../domain/zone/steps/load-balancer-steps.ts';
import {
  withBorderDnsRecords,
  withoutBorderDnsRecords,
  withBalancerTarget,
} from '../../domain/zone/steps/border-steps.ts';
import { PUBLIC_DNS_STEP } from '../../domain/zone/dns/dns-steps.ts';
import { selectorForMachineResources, roleOfMachine } from '../../domain/zone/layout/machine-names.ts';
import { discoveryMemberStepId, instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { manifestKey, type ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { scheduleMutation } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import type { StepRecorder } from '../runtime/steps.ts';
import { applyMissedChangesToEtcd } from '../shared/catch-up.ts';
import { updateResource } from '../shared/zone-manifest.ts';
import { readManifestEntries } from '../shared/resources.ts';
import { checkBorderHealth } from '../shared/machine-health.ts';

export interface BorderIdentity {
  readonly bucket: string;
  readonly zone: string;
  readonly domain: string;
  /** The border's machine name, such as `border-1`. */
  readonly machine: string;
}

export async function addBorderToTraffic(
  operation: Operation,
  manifest: StepRecorder,
  border: BorderIdentity,
): Promise<void> {
  await redirectTraffic(operation, manifest, border, 'to');
}

/**
 * Removes a border from the zone's public DNS records and load balancer.
 *
 * @param isAlive true if the border still serves clients that cached its address; then this also waits out the DNS TTL,
 *   and moves keep-alive connections to the other borders
 */
export async function removeBorderFromTraffic(
  operation: Operation,
  manifest: StepRecorder,
  border: BorderIdentity,
  isAlive: boolean,
): Promise<void> {
  const { machine } = border;
  const names = await redirectTraffic(operation, manifest, border, 'away from');
  if (names === undefined || !isAlive) return;
  if (names === 'only the balancer') return closeKeepAliveConnections(operation, border);
  const ms = 1_000 * Math.max(...names.records.map(({ ttlSeconds }) => ttlSeconds));
  const what = `cached DNS records of ${machine} to expire`;
  const until = new Date(Date.now() + ms).toISOString();
  await operation.status.whileWaiting({ what, until, then: 'the machine is removed' }, () =>
    sleep(ms, { summary: what }),
  );
  await closeKeepAliveConnections(operation, border);
}

/** HAProxy's `timeout http-keep-alive`, and time for the reload. */
const KEEP_ALIVE_MS = 12_000;

/** Makes the border's HTTP clients connect again. Skipped if no border answers, or etcd is down. */
async function closeKeepAliveConnections(
  operation: Operation,
  { zone, machine }: BorderIdentity,
): Promise<void> {
  const summary = `closing the keep-alive connections of ${machine}`;
  const options = { scheduleToCloseTimeout: '20 seconds', retry: { maximumAttempts: 3 }, summary } as const;
  try {
    await scheduleMutation['router.reconnect']({ machine }, operation, options, zone);
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    return;
  }
  await sleep(KEEP_ALIVE_MS, { summary });
}

/**
 * Adds or removes a border in the load balancer and public DNS. Returns the new records, or `undefined` if unchanged. A
 * zone without a public domain has no records, so only its load balancer can change.
 */
async function redirectTraffic(
  operation: Operation,
  manifest: StepRecorder,
  border: BorderIdentity,
  direction: 'to' | 'away from',
): Promise<PlanOf<'dns-records'> | 'only the balancer' | undefined> {
  const { machine, domain } = border;
  const summary = `directing the zone's traffic ${direction} ${machine}`;
  const change = direction === 'to' ? withBorderDnsRecords : withoutBorderDnsRecords;
  const steps = [
    PUBLIC_DNS_STEP,
    balancerStep('border'),
    instanceStep(machine),
    ...(selectorForMachineResources(machine).steps ?? []),
  ];
  const parts = await readManifestEntries(operation, border, steps, "reading the zone's DNS records");
  const part = parts.find(({ step }) => step === PUBLIC_DNS_STEP);
  const balancer = parts.find(({ kind }) => kind === 'load-balancer');
  const privateIp = parts.find(({ kind }) => kind === 'instance')?.ref?.['privateIp'];
  if (balancer !== undefined && typeof privateIp === 'string') {
    const balanced = planResourceUpdate(
      balancer,
      withBalancerTarget(balancer.plan as PlanOf<'load-balancer'>, privateIp, direction === 'to'),
    );
    if (balanced !== undefined) await updateResource(operation, manifest, balanced, summary);
    if (balanced !== undefined && part === undefined) return 'only the balancer';
  }
  const publicIp = parts.find(({ kind }) => kind === 'elastic-ip')?.ref?.['publicIp'];
  // An Elastic IP whose allocation never finished has no known address.
  if (part === undefined || typeof publicIp !== 'string') return undefined;
  const names = change(part.plan as PlanOf<'dns-records'>, { name: `${machine}.${domain}`, publicIp });
  const amendment = planResourceUpdate(part, names);
  if (amendment === undefined) return undefined;
  await updateResource(operation, manifest, amendment, summary);
  return names;
}

/** A new border that cannot be registered in service discovery yet, because the directors, which host it, are down. */
interface Deferred {
  /** The step that would register the new machine. */
  readonly step: PlannedStep;
  readonly made: StepOutputs;
  /** The manifest's entry for the old machine, if it was ever registered. */
  readonly replaced: ManifestEntry | undefined;
}

/**
 * Records a new border's service discovery membership in the manifest only, so that a later etcd restore registers it.
 * The replaced machine is listed under `former`, to be deregistered if the directors come back with their data.
 */
export async function deferBorderRegistration(
  operation: Operation,
  manifest: StepRecorder,
  { step: { step, kind, name, plan: planned }, made, replaced }: Deferred,
): Promise<void> {
  const { environment, zone } = operation.input;
  const plan = discoveryMember.plan.parse(resolveOutputs(planned, made));
  const deferred = {
    step,
    kind,
    owner: { environment, zone, operation: operation.id, step, incarnation: 1, name },
    plan,
    former: replaced === undefined ? [] : [...(replaced.former ?? []), replaced.plan],
    ref: { id: borderKey(plan.instanceId) },
  };
  manifest.note(deferred);
  await manifest.written();
}

/** Removes from service discovery the borders that were replaced while the directors were down. */
export const deregisterReplacedBorders = (
  operation: Operation,
  zone: string,
  entry: ManifestEntry,
): Promise<void> =>
  applyMissedChangesToEtcd(operation, zone, 'forget', {
    step: `${entry.step}/former`,
    kind: 'discovery-member',
    summary: 'deregistering replaced borders',
    plans: (entry.former ?? []).map((plan) => discoveryMember.plan.parse(plan)),
  });

/** Registers the borders that were replaced while the directors were down. */
export async function registerDeferredBorders(
  operation: Operation,
  manifest: StepRecorder,
  place: Pick<BorderIdentity, 'bucket' | 'zone'>,
): Promise<void> {
  const name = { bucket: place.bucket, key: manifestKey(place.zone) };
  const { machines } = await operation.read['manifest.about'](name, 'reading the manifest');
  const steps = machines.filter((machine) => roleOfMachine(machine) === 'border').map(discoveryMemberStepId);
  for (const entry of await readManifestEntries(
    operation,
    place,
    steps,
    'reading the records of the borders',
  ))
    if (entry.former !== undefined) await registerBorder(operation, manifest, place, entry);
}

export async function registerBorder(
  operation: Operation,
  manifest: StepRecorder,
  { zone }: { readonly zone: string },
  entry: ManifestEntry,
): Promise<void> {
  const { step, kind, owner } = entry;
  const plan = discoveryMember.plan.parse(entry.plan);
  const { machine, instanceId } = plan;
  await deregisterReplacedBorders(operation, zone, entry);
  await applyMissedChangesToEtcd(operation, zone, 'add', {
    step,
    kind: 'discovery-member',
    summary: `registering ${machine} in service discovery`,
    plans: [plan],
  });
  await checkBorderHealth(operation, { zone, machine }, instanceId);
  manifest.note({ step, kind, owner, plan, ref: { id: borderKey(instanceId) } });
  await manifest.written();
}
