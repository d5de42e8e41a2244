import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/**
 * Registers a worker node or a border in the etcd cluster for service discovery, and creates etcd users for its agents.
 */
export const discoveryMember = defineResourceKind({
  kind: 'discovery-member',
  noun: 'discovery registration',
  plan: z.strictObject({
    /** The machine's name, e.g. `worker-0`. */
    machine: z.string(),
    instanceId: z.string(),
    /** The IP address that the machine's DNS names resolve to. Absent for machines of earlier versions. */
    privateIp: z.ipv4().optional(),
    /** A worker node's pod CIDR. Only pod addresses in this range are published. */
    podCidr: z.cidrv4().optional(),
    /** True for a worker node that runs a router. */
    router: z.literal(true).optional(),
    /** If set, the machine's router gets no access to service discovery yet, and keeps its current configuration. */
    withheld: z.literal('router').optional(),
  }),
  /** `id` is the machine's key in the discovery etcd. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  waitsFor: 'the zone’s discovery etcd to respond',
  actions: [],
});
