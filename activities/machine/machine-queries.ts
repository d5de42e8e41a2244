import { setTimeout as sleep } from 'node:timers/promises';
import {
  DescribeInstancesCommand,
  DescribeInstanceStatusCommand,
  paginateDescribeInstances,
  type EC2Client,
} from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { batchesOf, FILTER_VALUES } from '../../domain/batches.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { isHost } from '../../domain/hosts.ts';
import { everything } from '../../domain/pages.ts';
import { isSame } from '../../domain/same.ts';
import { named } from '../../domain/zone/state/health.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { machineNames, manifestKey, refsOf } from '../../domain/zone/state/manifest.ts';
import { dataVolumeStep, etcdVolumeStep } from '../../domain/zone/steps/slot-steps.ts';
import { approvalOf, type StandingApproval } from '../../domain/zone/operations/watch.ts';
import { directorsOf, knownOf, NO_MACHINE, type MachinesSeen } from '../../domain/zone/state/witnesses.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { orAbsent } from '../cloud/aws/errors.ts';
import { readWatch } from '../cloud/store/schedules.ts';
import { readManifest } from '../cloud/store/manifests.ts';
import type { HandlerSettings } from '../runtime/handler-types.ts';
import { asActivity } from '../runtime/failures.ts';

export interface MachinesWatched {
  readonly bucket: string;
  readonly zone: string;
  /** Instances that are known to be off, and after a `?` those that fail their checks. */
  readonly known: readonly string[];
  /** After this long it returns though nothing has changed. */
  readonly limitMs: number;
  /** What a watch that asks was begun with: for it the zone is active only while the store says the same. */
  readonly approval?: StandingApproval;
}

/** Between two looks, in polls of the cloud: 20 s at the usual pace. */
const LOOK_POLLS = 10;
/** It is at work day and night: each beat is one more request that Temporal has to write down. */
const BEAT_MS = 80_000;
const UP: readonly unknown[] = ['pending', 'running'];

export const machineQueries = (
  { s3, ec2 }: Pick<Clients, 's3' | 'ec2'>,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
) => {
  const look = async ({ bucket, zone }: MachinesWatched, abortSignal: AbortSignal): Promise<MachinesSeen> => {
    const stored = await readManifest(s3, { bucket, key: manifestKey(zone) }, abortSignal);
    if (stored === undefined) return { active: false, machines: 0, off: [] };
    const { manifest } = stored;
    const refs = refsOf(manifest.made);
    const machines = machineNames(manifest).flatMap((machine) => {
      const id = refs.get(instanceStep(machine))?.id;
      // Nothing here can switch one off, or get another.
      if (isHost(id)) return [];
      if (id !== undefined) return [{ machine, instanceId: id }];
      // A slot with data outlives its machine, and may wait for the next one.
      return [etcdVolumeStep, dataVolumeStep].some((step) => refs.has(step(machine)))
        ? [{ machine, instanceId: machine, state: NO_MACHINE }]
        : [];
    });
    const states = await statesOf(
      ec2,
      machines.map(({ instanceId }) => instanceId),
      abortSignal,
    );
    const seen = machines.map((one) => ({ state: states.get(one.instanceId) ?? 'terminated', ...one }));
    const running = seen.filter(({ state }) => state === 'running').map(({ instanceId }) => instanceId);
    return {
      active: manifest.state === 'active',
      createdAt: manifest.createdAt,
      machines: machines.length,
      off: named(seen.filter(({ state }) => !UP.includes(state))),
      names: Object.fromEntries(machines.map(({ instanceId, machine }) => [instanceId, machine])),
      directors: directorsOf(manifest),
      impaired: named((await impairedOf(ec2, running, abortSignal)).toSorted()),
    };
  };
  /** Temporal's database may be an older one, in which a watch lives on that somebody has ended or changed. */
  const isApproved = async ({ bucket, zone, approval }: MachinesWatched, signal: AbortSignal) => {
    if (approval === undefined) return true;
    const kept = await readWatch(s3, bucket, zone, signal);
    return kept !== undefined && isSame(approvalOf(kept), approval);
  };
  return {
    /** Which of these instances do not run. Of a host nobody can say it. */
    'instances.off': asActivity(
      'look at instances',
      async ({ instanceIds }: { readonly instanceIds: readonly string[] }) => {
        const ids = instanceIds.filter((id) => !isHost(id));
        const states = await statesOf(ec2, ids, Context.current().cancellationSignal);
        const within = (...some: string[]) =>
          ids.filter((id) => some.includes(states.get(id) ?? 'terminated'));
        return { gone: within('terminated', 'shutting-down'), stopped: within('stopped', 'stopping') };
      },
    ),

    /** Returns when other machines of a zone are off or ill than is known, when one has come or gone, or when none needs to be watched any more. */
    'machines.watch': asActivity(
      'watch the machines',
      async (input: MachinesWatched): Promise<MachinesSeen> => {
        const signal = Context.current().cancellationSignal;
        const known = input.known.toSorted().join();
        let names: string | undefined;
        for (const end = Date.now() + input.limitMs; ;) {
          const seen = await look(input, signal);
          names ??= JSON.stringify(seen.names);
          const isNews = knownOf(seen).join() !== known || JSON.stringify(seen.names) !== names;
          const left = end - Date.now();
          if (!seen.active) return seen;
          if (isNews || left <= 0) return { ...seen, active: await isApproved(input, signal) };
          await sleep(Math.min(LOOK_POLLS * pollMs, left), undefined, { signal });
        }
      },
      BEAT_MS,
    ),
  };
};

/** EC2 is asked about a hundred at most. https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstanceStatus.html */
async function impairedOf(
  ec2: EC2Client,
  running: readonly string[],
  abortSignal: AbortSignal,
): Promise<string[]> {
  const answers = await Promise.all(
    batchesOf(running, 100).map((InstanceIds) =>
      ec2.send(new DescribeInstanceStatusCommand({ InstanceIds }), { abortSignal }),
    ),
  );
  return answers
    .flatMap(({ InstanceStatuses = [] }) => InstanceStatuses)
    .filter((one) => [one.InstanceStatus?.Status, one.SystemStatus?.Status].includes('impaired'))
    .flatMap(({ InstanceId }) => InstanceId ?? []);
}

/** By a filter: an id that EC2 has forgotten would fail the whole request. */
async function statesOf(client: EC2Client, ids: readonly string[], abortSignal: AbortSignal) {
  const answers = batchesOf(ids, FILTER_VALUES).map((Values) => {
    const pages = paginateDescribeInstances(
      { client },
      { Filters: [{ Name: 'instance-id', Values }] },
      { abortSignal },
    );
    return everything(pages, ({ Reservations }) => Reservations);
  });
  const found = (await Promise.all(answers)).flat().flatMap(({ Instances = [] }) => Instances);
  return new Map(found.map((one) => [one.InstanceId, one.State?.Name]));
}

export interface InstanceState {
  readonly instanceId: string;
  readonly until: 'running' | 'stopped' | 'terminated';
}

export const instanceQueries = (
  { ec2 }: Pick<Clients, 'ec2'>,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
) => ({
  /** Waits until the instance is in a state. One that was terminated meanwhile comes to no other. */
  'instance.state': asActivity('wait for instance', async ({ instanceId, until }: InstanceState) => {
    const abortSignal = Context.current().cancellationSignal;
    const command = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
    const answer = await orAbsent(ec2.send(command, { abortSignal }));
    const instance = answer?.Reservations?.[0]?.Instances?.[0];
    const state = instance?.State?.Name ?? (until === 'terminated' ? 'terminated' : 'not seen yet');
    const { Code: code = '', Message: reason = '' } = instance?.StateReason ?? {};
    if (state === until) return { state, code, reason };
    if (state === 'terminated' || state === 'shutting-down') {
      throw new ZonewrightError(
        'MachineFailed',
        `Cannot wait until instance "${instanceId}" is ${until}: it is ${state}: ${code} ${reason}`.trim(),
        { details: { instanceId, state, code } },
      );
    }
    throw new NotYet(`waiting until instance "${instanceId}" is ${until}: it is ${state}`, pollMs, { state });
  }),

  /** The state of an instance at this moment; one that EC2 has forgotten is `terminated`. */
  'instance.look': asActivity('look at instance', async ({ instanceId }: { readonly instanceId: string }) => {
    // Nobody can say for sure that it is off.
    if (isHost(instanceId)) return { state: 'running' as const };
    const abortSignal = Context.current().cancellationSignal;
    const command = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
    const answer = await orAbsent(ec2.send(command, { abortSignal }));
    return { state: answer?.Reservations?.[0]?.Instances?.[0]?.State?.Name ?? 'terminated' };
  }),
});
