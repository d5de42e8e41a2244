import { z } from 'zod';
import { resource } from './resource.ts';

/** Registers a worker node or a border in the discovery etcd, and creates the etcd users of its agents. */
export const discoveryMember = resource({
  kind: 'discovery-member',
  noun: 'member of discovery',
  plan: z.strictObject({
    /** `worker-0` */
    machine: z.string(),
    instanceId: z.string(),
    /** The address that its DNS names resolve to. Absent for machines of earlier versions. */
    privateIp: z.ipv4().optional(),
    /** A worker node's pod CIDR. Only pod addresses in this range are published. */
    podCidr: z.cidrv4().optional(),
    /** True for a worker node that runs a router. */
    router: z.literal(true).optional(),
    /** Withholds the router's access until a later plan omits this field. Until then it keeps its current configuration. */
    withheld: z.literal('router').optional(),
  }),
  /** `id` is the machine's key in the discovery etcd. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  waitsFor: 'the zone’s discovery etcd to respond',
  actions: [],
});
