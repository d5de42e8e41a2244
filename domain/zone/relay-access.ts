import { machineKeys } from '../machine-config.ts';
import { partitionOf } from '../partitions.ts';
import type { Output, Planned } from '../plan.ts';
import type { PlanOf } from '../resources/index.ts';
import { HOST_ID, hostKeys } from '../hosts.ts';
import type { ZoneLayout } from './layout.ts';

export type Statements = Extract<Planned<PlanOf<'role'>>['statements'], readonly unknown[]>;

/** A border reads invitations and cannot write one; it reaches the prefixes of its zone's hosts, and that of no instance. */
export function relayAccess({ spec, facts, zone }: ZoneLayout, workerRoleId: Output<string>): Statements {
  if (spec.hosts === undefined) return [];
  const arn = (key: string) => `arn:${partitionOf(spec.region)}:s3:::${facts.bucket}/${key}`;
  const anyHost = HOST_ID.prefix + '?'.repeat(HOST_ID.digits);
  const { invitation, claim } = hostKeys(zone, anyHost);
  const prefixes = {
    ...workerRoleId,
    format: arn(`${machineKeys(`{}:${anyHost}`, facts.storePrefix).prefix}*`),
  };
  return [
    { Effect: 'Allow', Action: ['s3:GetObject'], Resource: [arn(invitation)] },
    { Effect: 'Allow', Action: ['s3:GetObject', 's3:PutObject'], Resource: [arn(claim), prefixes] },
  ];
}
