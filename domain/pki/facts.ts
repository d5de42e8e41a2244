import ipaddr from 'ipaddr.js';
import { z } from 'zod';
import { INSTANCE_ID } from '../aws/identifiers.ts';

export const MACHINE_ROLES = ['border', 'director', 'worker'] as const;
export type MachineRole = (typeof MACHINE_ROLES)[number];

/** The roles of machines that can be added to an existing zone. */
export const JOINING_ROLES = ['worker', 'director', 'border'] as const satisfies readonly MachineRole[];
export type JoiningRole = (typeof JOINING_ROLES)[number];

/**
 * The machine details that go into its certificates. They come from the plan and from EC2, never from the machine
 * itself.
 */
export const machineFactsSchema = z.strictObject({
  /** Domain of the zone, e.g. `zone03.prod.example.com`. */
  domain: z.string().min(1),
  role: z.enum(MACHINE_ROLES),
  slot: z.number().int().min(0),
  instanceId: z.string().regex(INSTANCE_ID, 'the id of an EC2 instance'),
  privateIp: z.ipv4(),
  /** The Kubernetes Service range. Its first address belongs to the `kubernetes` Service. */
  serviceCidr: z.cidrv4(),
  /** Set if the zone has monitoring, whose agents need certificates too. */
  monitoring: z.literal(true).optional(),
  /** Set if hosts outside EC2 can join the zone. */
  hosts: z.literal(true).optional(),
  /** Set on a worker node that enforces NetworkPolicies. */
  networkPolicy: z.literal(true).optional(),
  /** Set on a border that serves Ingresses. */
  ingress: z.literal(true).optional(),
});
export type MachineFacts = z.infer<typeof machineFactsSchema>;

/** Returns a machine's name in its certificates and as a Kubernetes Node, e.g. `i-0abc.worker.zone.local`. */
export const nodeName = (machine: { readonly instanceId: string; readonly role: MachineRole }): string =>
  `${machine.instanceId}.${machine.role}.zone.local`;

/** Returns the IP address at offset `index` from the network address of a CIDR block. */
export function addressInRange(cidr: string, index: number): string {
  const [network] = ipaddr.IPv4.parseCIDR(cidr);
  const number = network.octets.reduce((sum, octet) => sum * 256 + octet, 0) + index;
  return [24, 16, 8, 0].map((shift) => Math.floor(number / 2 ** shift) % 256).join('.');
}
