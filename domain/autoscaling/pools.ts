/** Describes a zone's scaling pools, and the node that each would add. */
import { reservedResources, DEFAULT_MAX_PODS, type Hardware } from '../machines/reserved-resources.ts';
import { quantityValue } from '../quantities.ts';
import { planMachineInSlot } from '../zone/layout/layout.ts';
import { poolMembers } from '../zone/layout/pools.ts';
import { DEFAULT_SCALE_DOWN_AFTER_SECONDS, poolBounds, poolScales } from '../zone/spec/pool-size.ts';
import type { ZoneSpec } from '../zone/spec/spec.ts';
import type { ZoneManifest } from '../zone/state/zone-manifest.ts';
import type { ScalingPool } from './cluster.ts';
import { HOSTNAME_LABEL, type NodeShape } from '../zone/kubernetes/pod-fit.ts';
import { SLOT_LABEL } from '../zone/spec/node-labels.ts';

export interface InstanceTypeFacts extends Hardware {
  readonly architecture: 'amd64' | 'arm64';
  readonly nvidiaGpus: number;
}

/** The share of an instance type's memory that is left after the kernel and the kubelet's eviction threshold. */
const USABLE_MEMORY = 0.93;
/** The same for the root volume. */
const USABLE_DISK = 0.85;

export function scalingPoolsOf(
  manifest: ZoneManifest,
  factsOf: (instanceType: string) => InstanceTypeFacts,
): ScalingPool[] {
  const { spec } = manifest;
  const members = poolMembers(manifest);
  return [...spec.workers.entries()]
    .filter(([, settings]) => poolScales(settings))
    .map(([pool, settings]) => ({
      pool,
      name: settings.name,
      ...poolBounds(settings),
      machines: members[pool] ?? [],
      availabilityZones: settings.availabilityZones ?? spec.availabilityZones,
      shape: shapeOfNewNode(spec, pool, factsOf(settings.instanceType)),
      scaleDownAfterMs: 1_000 * (settings.scaleDownAfterSeconds ?? DEFAULT_SCALE_DOWN_AFTER_SECONDS),
      hasDataVolume: settings.dataVolume !== undefined,
    }));
}

function shapeOfNewNode(spec: ZoneSpec, pool: number, facts: InstanceTypeFacts): NodeShape {
  const { labels, taints = [], instanceType, rootVolume } = planMachineInSlot(spec, 'worker', 0, pool);
  const { maxPods = DEFAULT_MAX_PODS, kubeReserved, systemReserved } = spec.kubernetes.kubelet ?? {};
  const reservations = [
    { ...reservedResources(facts, maxPods), ...(kubeReserved as object) },
    systemReserved,
  ] as readonly (Readonly<Record<string, string>> | undefined)[];
  const reserved = (name: string): number =>
    reservations.reduce((sum, one) => sum + quantityValue(one?.[name] ?? 0), 0);
  return {
    taints,
    labels: {
      ...labels,
      [SLOT_LABEL]: 'new',
      [HOSTNAME_LABEL]: 'new',
      'kubernetes.io/os': 'linux',
      'kubernetes.io/arch': facts.architecture,
      // The kubelet still sets these two, and older charts select them.
      'beta.kubernetes.io/os': 'linux',
      'beta.kubernetes.io/arch': facts.architecture,
      'node.kubernetes.io/instance-type': instanceType,
    },
    allocatable: {
      cpu: facts.cores - reserved('cpu'),
      memory: facts.memoryMib * 2 ** 20 * USABLE_MEMORY - reserved('memory'),
      'ephemeral-storage': (rootVolume.sizeGib ?? 0) * 2 ** 30 * USABLE_DISK - reserved('ephemeral-storage'),
      pods: Number(maxPods),
      'nvidia.com/gpu': facts.nvidiaGpus,
    },
  };
}
