import { setTimeout as sleep } from 'node:timers/promises';
import {
  DescribeInstancesCommand,
  DescribeInstanceStatusCommand,
  paginateDescribeInstances,
  type EC2Client,
  type InstanceStatus,
} from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { isExternalHostId } from '../../domain/hosts.ts';
import { collectPages } from '../../connections/pagination.ts';
import { chunksOf, MAX_FILTER_VALUES } from '../../domain/pagination.ts';
import { pickAutoReplaceApproval, type AutoReplaceApproval } from '../../domain/zone/automation/watch.ts';
import { lostOnlyDirector } from '../../domain/zone/state/control-plane.ts';
import { truncateDownMachineList } from '../../domain/zone/state/health.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import {
  directorsInZoneManifest,
  machineStatesHash,
  type MachineStates,
  soleRepairsOf,
  RETIRING_STATE,
  type ScheduledMachine,
} from '../../domain/zone/state/witnesses.ts';
import { slotFactsOf, slotsOf, type Slot } from '../../domain/zone/state/slots.ts';
import { describeControlPlane } from '../../connections/ec2-readers.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { undefinedIfNotFound } from '../cloud/aws/errors.ts';
import { readManifest } from '../cloud/store/zone-manifests.ts';
import { readZoneWatchSettings } from '../cloud/store/schedules.ts';
import { asActivity } from '../runtime/failures.ts';
import type { HandlerSettings } from '../runtime/handler-types.ts';
import { reclaimedAmong } from './spot-queries.ts';
import { spotNodesOf } from '../../domain/plans/node/spot-nodes.ts';

export interface MachineStatusPollInput {
  readonly bucket: string;
  readonly zone: string;
  /** The activity returns after this time even if nothing has changed. */
  readonly limitMs: number;
  /**
   * The advance approval that the ZoneWatch workflow started with. If it has changed, the result is `active: false`.
   */
  readonly approval?: AutoReplaceApproval;
  /** The hash of the states that the caller knows. Without it, the activity returns at once. */
  readonly knownHash?: string | undefined;
}

/** Time between checks, in poll intervals: 20 s by default. */
const CHECK_POLLS = 10;
/** Long heartbeat interval, because this activity runs permanently and Temporal persists every heartbeat. */
const HEARTBEAT_MS = 80_000;
const UP: readonly unknown[] = ['pending', 'running'];

export const machineQueries = (
  { s3, ec2 }: Pick<WorkerAwsClients, 's3' | 'ec2'>,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
) => {
  const checkMachines = async (
    { bucket, zone }: MachineStatusPollInput,
    abortSignal: AbortSignal,
  ): Promise<MachineStates> => {
    const stored = await readManifest(s3, { bucket, key: manifestKey(zone) }, abortSignal);
    if (stored === undefined) return { active: false, machines: 0, off: [] };
    const { manifest } = stored;
    const machines = slotsOf(manifest);
    const states = await statesOf(
      ec2,
      machines.map(({ instanceId }) => instanceId),
      abortSignal,
    );
    // The spot watch replaces reclaimed spot nodes.
    const downSpotNodes = spotNodesOf(manifest).filter(
      ({ instanceId }) => !UP.includes(states.get(instanceId)),
    );
    const reclaimed = await reclaimedAmong(ec2, downSpotNodes, abortSignal);
    const observed = machines
      .filter(({ instanceId }) => !reclaimed.includes(instanceId))
      .map((one) => ({ state: states.get(one.instanceId) ?? 'terminated', ...one }));
    const running = observed.filter(({ state }) => state === 'running').map(({ instanceId }) => instanceId);
    const mayRestore = manifest.spec.selfReplace?.restore === true && running.length < observed.length;
    const lostDirector = mayRestore
      ? lostOnlyDirector(await describeControlPlane({ ec2 }, manifest, abortSignal))
      : undefined;
    const statuses = await statusesOf(ec2, running, abortSignal);
    const impaired = truncateDownMachineList(
      statuses.flatMap((one) => (isImpaired(one) && one.InstanceId) || []).toSorted(),
    );
    const retiring = scheduledAmong(observed, statuses, RETIREMENTS).map((one) => ({
      ...one,
      state: RETIRING_STATE,
    }));
    const reboots = scheduledAmong(observed, statuses, REBOOTS);
    return {
      ...(retiring.length > 0 && { retiring }),
      ...((running.length < observed.length || impaired.length > 0) && {
        soleRepairs: soleRepairsOf(manifest),
      }),
      ...slotFactsOf(manifest),
      ...(reboots.length > 0 && { reboots }),
      ...(lostDirector === undefined ? {} : { lostDirector }),
      active: manifest.state === 'active',
      createdAt: manifest.createdAt,
      machines: machines.length,
      off: truncateDownMachineList(observed.filter(({ state }) => !UP.includes(state))),
      names: Object.fromEntries(observed.map(({ instanceId, machine }) => [instanceId, machine])),
      directors: directorsInZoneManifest(manifest),
      impaired,
    };
  };
  /**
   * True if the zone store still has the approval that this ZoneWatch workflow started with. A Temporal database
   * restored from a backup can contain a ZoneWatch that a user has since stopped or changed.
   */
  const isApproved = async ({ bucket, zone, approval }: MachineStatusPollInput, signal: AbortSignal) => {
    if (approval === undefined) return true;
    const kept = await readZoneWatchSettings(s3, bucket, zone, signal);
    return kept !== undefined && isEqualJson(pickAutoReplaceApproval(kept), approval);
  };
  return {
    /** Returns which of these instances are terminated and which are stopped. Skips hosts, whose state is unknown. */
    'instances.off': asActivity(
      'check instance states',
      async ({ instanceIds }: { readonly instanceIds: readonly string[] }) => {
        const ids = instanceIds.filter((id) => !isExternalHostId(id));
        const states = await statesOf(ec2, ids, Context.current().cancellationSignal);
        const within = (...some: string[]) =>
          ids.filter((id) => some.includes(states.get(id) ?? 'terminated'));
        return { gone: within('terminated', 'shutting-down'), stopped: within('stopped', 'stopping') };
      },
    ),

    /** Polls EC2 until the states differ from `knownHash`, the zone is no longer active, or `limitMs` has passed. */
    'machines.watch': asActivity(
      'watch the machines',
      async (input: MachineStatusPollInput): Promise<MachineStates> => {
        const signal = Context.current().cancellationSignal;
        for (const end = Date.now() + input.limitMs; ;) {
          const observed = await checkMachines(input, signal);
          const hasChanged = machineStatesHash(observed) !== input.knownHash;
          const left = end - Date.now();
          if (!observed.active) return observed;
          if (hasChanged || left <= 0) return { ...observed, active: await isApproved(input, signal) };
          await sleep(Math.min(CHECK_POLLS * pollMs, left), undefined, { signal });
        }
      },
      HEARTBEAT_MS,
    ),
  };
};

/**
 * Returns the instances' status checks and scheduled events. The API accepts 100 ids per request.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstanceStatus.html
 */
async function statusesOf(
  ec2: EC2Client,
  running: readonly string[],
  abortSignal: AbortSignal,
): Promise<InstanceStatus[]> {
  const answers = await Promise.all(
    chunksOf(running, 100).map((InstanceIds) =>
      ec2.send(new DescribeInstanceStatusCommand({ InstanceIds }), { abortSignal }),
    ),
  );
  return answers.flatMap(({ InstanceStatuses = [] }) => InstanceStatuses);
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/monitoring-system-instance-status-check.html */
const isImpaired = (one: InstanceStatus): boolean =>
  [one.InstanceStatus, one.SystemStatus, one.AttachedEbsStatus].some((check) => check?.Status === 'impaired');

const RETIREMENTS: readonly unknown[] = ['instance-stop', 'instance-retirement'];
/** A machine survives these events. */
const REBOOTS: readonly unknown[] = ['instance-reboot', 'system-reboot', 'system-maintenance'];

/** The machines that have one of these events, soonest first. EC2 keeps listing a past event, and marks its description. */
function scheduledAmong(
  machines: readonly Required<Slot>[],
  statuses: readonly InstanceStatus[],
  codes: readonly unknown[],
): ScheduledMachine[] {
  const scheduled = statuses.flatMap(({ InstanceId, Events = [] }) => {
    const event = Events.find(
      ({ Code, Description = '' }) => codes.includes(Code) && !/^\[(Completed|Canceled)\]/.test(Description),
    );
    const machine = event && machines.find(({ instanceId }) => instanceId === InstanceId);
    return machine ? [{ ...machine, ...(event.NotBefore && { at: event.NotBefore.toISOString() }) }] : [];
  });
  const order = ({ at = '', instanceId }: ScheduledMachine): string => `${at} ${instanceId}`;
  return truncateDownMachineList(scheduled.toSorted((a, b) => order(a).localeCompare(order(b))));
}

/** Returns each instance's state. Uses a filter, because with `InstanceIds` one unknown id fails the whole request. */
async function statesOf(client: EC2Client, ids: readonly string[], abortSignal: AbortSignal) {
  const answers = chunksOf(ids, MAX_FILTER_VALUES).map((Values) => {
    const pages = paginateDescribeInstances(
      { client },
      { Filters: [{ Name: 'instance-id', Values }] },
      { abortSignal },
    );
    return collectPages(pages, ({ Reservations }) => Reservations);
  });
  const found = (await Promise.all(answers)).flat().flatMap(({ Instances = [] }) => Instances);
  return new Map(found.map((one) => [one.InstanceId, one.State?.Name]));
}

export interface WaitForInstanceStateInput {
  readonly instanceId: string;
  readonly until: 'running' | 'stopped' | 'terminated';
}

export const instanceQueries = (
  { ec2 }: Pick<WorkerAwsClients, 'ec2'>,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
) => ({
  /** Waits until the instance reaches a state. Fails with `MachineFailed` if it is terminated instead. */
  'instance.state': asActivity(
    'wait for instance',
    async ({ instanceId, until }: WaitForInstanceStateInput) => {
      const abortSignal = Context.current().cancellationSignal;
      const command = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
      const answer = await undefinedIfNotFound(ec2.send(command, { abortSignal }));
      const instance = answer?.Reservations?.[0]?.Instances?.[0];
      const state = instance?.State?.Name ?? (until === 'terminated' ? 'terminated' : 'not visible yet');
      const { Code: code = '', Message: reason = '' } = instance?.StateReason ?? {};
      if (state === until) return { state, code, reason };
      if (state === 'terminated' || state === 'shutting-down') {
        throw new ZonewrightError(
          'MachineFailed',
          `Cannot wait until instance "${instanceId}" is ${until}: it is ${state}: ${code} ${reason}`.trim(),
          { details: { instanceId, state, code } },
        );
      }
      throw new NotYet(`waiting until instance "${instanceId}" is ${until}: it is ${state}`, pollMs, {
        state,
      });
    },
  ),

  /** Returns the instance's current state. An instance unknown to EC2 is `terminated`. */
  'instance.look': asActivity(
    'describe the instance',
    async ({ instanceId }: { readonly instanceId: string }) => {
      // A host's power state cannot be determined, so assume that it is running.
      if (isExternalHostId(instanceId)) return { state: 'running' as const };
      const abortSignal = Context.current().cancellationSignal;
      const command = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
      const answer = await undefinedIfNotFound(ec2.send(command, { abortSignal }));
      return { state: answer?.Reservations?.[0]?.Instances?.[0]?.State?.Name ?? 'terminated' };
    },
  ),
});
