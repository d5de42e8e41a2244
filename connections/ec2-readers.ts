/** What both clients and activities read from EC2 for a plan. It uses filters, because one unknown id fails a request by ids. */
import type { EC2Client, Filter, Instance } from '@aws-sdk/client-ec2';
import { collectPages } from './pagination.ts';
import {
  type ControlPlaneState,
  type ObservedMachine,
  formerEtcdVolumeStep,
  machinesInRole,
} from '../domain/zone/state/control-plane.ts';
import { type ZoneManifest, resourceRefsByStep } from '../domain/zone/state/zone-manifest.ts';
import type { Tags } from '../domain/zone/state/releases.ts';
import { isExternalHostId } from '../domain/hosts.ts';
import { availabilityZoneIndex } from '../domain/zone/layout/machine-names.ts';
import { instanceStep } from '../domain/zone/steps/machine-steps.ts';
import { etcdVolumeStep } from '../domain/zone/steps/slot-steps.ts';

interface Ec2 {
  readonly ec2: EC2Client;
}

/** Loaded on first use, because it slows down the start of every command. */
const sdk = () => import('@aws-sdk/client-ec2');

export async function describeInstances(
  { ec2: client }: Ec2,
  Filters: Filter[],
  abortSignal?: AbortSignal,
): Promise<Instance[]> {
  const pages = (await sdk()).paginateDescribeInstances({ client }, { Filters }, { abortSignal });
  return collectPages(pages, (page) => page.Reservations?.flatMap(({ Instances = [] }) => Instances));
}

/** Reads the states of a zone's directors and borders. */
export const describeControlPlane = (
  aws: Ec2,
  manifest: ZoneManifest,
  abortSignal?: AbortSignal,
): Promise<ControlPlaneState> =>
  observeControlPlane(manifest, {
    instances: async (Values) => {
      const instances = await describeInstances(aws, [{ Name: 'instance-id', Values }], abortSignal);
      return new Map(instances.map(({ InstanceId, State }) => [InstanceId, State?.Name]));
    },
    volumes: async (Values) => {
      const Filters = [{ Name: 'volume-id', Values }];
      const pages = (await sdk()).paginateDescribeVolumes({ client: aws.ec2 }, { Filters }, { abortSignal });
      const volumes = await collectPages(pages, (page) => page.Volumes);
      return new Map(volumes.map(({ VolumeId, State }) => [VolumeId, State]));
    },
  });

export async function describeImageTags(
  { ec2: client }: Ec2,
  ids: readonly string[],
  abortSignal?: AbortSignal,
): Promise<Map<string, Tags>> {
  const Filters = [{ Name: 'image-id', Values: [...ids] }];
  const pages = (await sdk()).paginateDescribeImages({ client }, { Filters }, { abortSignal });
  const images = await collectPages(pages, (page) => page.Images);
  return new Map(
    images.map(({ ImageId = '', Tags = [] }) => [
      ImageId,
      Object.fromEntries(Tags.map(({ Key = '', Value = '' }) => [Key, Value])),
    ]),
  );
}

/** Reads states from EC2, by id. Ids that EC2 does not know are left out. */
export interface Ec2StateSources {
  readonly instances: (ids: string[]) => Promise<ReadonlyMap<string | undefined, string | undefined>>;
  readonly volumes: (ids: string[]) => Promise<ReadonlyMap<string | undefined, string | undefined>>;
}

/** Reads the states of the directors, their etcd volumes and the borders that the manifest lists. */
export async function observeControlPlane(
  manifest: Pick<ZoneManifest, 'made'>,
  sources: Ec2StateSources,
): Promise<ControlPlaneState> {
  const refs = resourceRefsByStep(manifest.made);
  const directors = machinesInRole(manifest, 'director');
  const borders = machinesInRole(manifest, 'border');
  const instanceOf = (machine: string) => refs.get(instanceStep(machine))?.id;
  const workers = machinesInRole(manifest, 'worker')
    .filter((machine) => !isExternalHostId(instanceOf(machine)))
    .slice(0, SAMPLED_WORKERS);
  const volumeOf = (machine: string) =>
    (refs.get(formerEtcdVolumeStep(machine)) ?? refs.get(etcdVolumeStep(machine)))?.id;
  const instanceIds = [...directors, ...borders, ...workers].flatMap((machine) => instanceOf(machine) ?? []);
  const volumeIds = directors.flatMap((machine) => volumeOf(machine) ?? []);
  const [instances, volumes] = await Promise.all([
    instanceIds.length === 0 ? undefined : sources.instances(instanceIds),
    volumeIds.length === 0 ? undefined : sources.volumes(volumeIds),
  ]);
  const observe = (machine: string): ObservedMachine => {
    const instanceId = instanceOf(machine);
    return {
      machine,
      ...(instanceId === undefined ? {} : { instanceId }),
      privateIp: String(refs.get(instanceStep(machine))?.['privateIp'] ?? ''),
      // EC2 does not know the genesis host, which must not be taken for a lost director.
      state: isExternalHostId(instanceId) ? 'running' : simplifiedState(instances?.get(instanceId)),
      hasVolume: !['deleting', 'deleted'].includes(volumes?.get(volumeOf(machine)) ?? 'deleted'),
    };
  };
  const outages = outagesOf([...directors, ...borders, ...workers].map(observe));
  return {
    directors: directors.map(observe),
    borders: borders.map(observe),
    ...(outages.length > 0 && { outages }),
  };
}

const SAMPLED_WORKERS = 30;

/** An availability zone appears to be down if it has several machines, none of which runs, while a machine elsewhere runs. */
function outagesOf(machines: readonly ObservedMachine[]): number[] {
  const isRunning = ({ state }: ObservedMachine): boolean => state === 'running';
  if (!machines.some(isRunning)) return [];
  return [...Map.groupBy(machines, ({ machine }) => availabilityZoneIndex(machine))]
    .filter(([, some]) => some.length > 1 && !some.some(isRunning))
    .map(([index]) => index)
    .toSorted((a, b) => a - b);
}

/** Maps a transitional state to the one that it ends in, so that a plan does not change from one second to the next. */
function simplifiedState(state = 'terminated'): ObservedMachine['state'] {
  if (state === 'pending' || state === 'running') return 'running';
  return state === 'shutting-down' || state === 'terminated' ? 'terminated' : 'stopped';
}
