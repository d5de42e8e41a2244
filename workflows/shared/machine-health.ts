/**
 * The health checks of a new director and a new border, whether it has joined, replaces a machine in its slot, or was
 * launched by a restore. A check that is added here reaches all of them.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import type { FailureType } from '../../domain/errors.ts';
import type { Operation } from '../runtime/operation.ts';

export interface NewDirector {
  readonly name: string;
  /** Default: the address that the zone's clients use, which suffices while no other director runs. */
  readonly privateIp?: string;
}

type DirectorCheck = (operation: Operation, director: NewDirector, members: number) => Promise<unknown>;

const zoneOf = ({ input }: Operation): string => input.zone ?? '';

const DIRECTOR_CHECKS = {
  apiServer: (operation, { name, privateIp }) =>
    operation.waitFor['apiserver.ready'](privateIp === undefined ? {} : { address: privateIp }, {
      what: `the API server of ${name} to be ready`,
      zone: zoneOf(operation),
    }),
  etcd: (operation, _director, members) =>
    operation.waitFor['etcd.health'](
      { members },
      { what: 'etcd to pass a write and read check', zone: zoneOf(operation) },
    ),
} as const satisfies Record<string, DirectorCheck>;

/**
 * Health check of a director that has become a voting member: its API server is ready, and etcd accepts writes. It cannot
 * pass while etcd lacks a quorum.
 *
 * @param members expected number of etcd members
 * @param isDue selects checks, for a caller that has work to do between them (default: all)
 */
export async function checkDirectorHealth(
  operation: Operation,
  director: NewDirector,
  members: number,
  isDue: (check: keyof typeof DIRECTOR_CHECKS) => boolean = () => true,
): Promise<void> {
  const checks = Object.keys(DIRECTOR_CHECKS) as (keyof typeof DIRECTOR_CHECKS)[];
  for (const check of checks.filter(isDue)) await DIRECTOR_CHECKS[check](operation, director, members);
}

/** Health check of a border: its router has loaded the current routes. It cannot pass while the directors are down. */
export async function checkBorderHealth(
  operation: Operation,
  { zone, machine }: { readonly zone: string; readonly machine: string },
  instanceId: string,
): Promise<void> {
  const what = `the HAProxy router of ${machine} to answer`;
  await operation.askOnFailure(what, async () => {
    const { silent } = await operation.waitOrThrow['discovery.loaded']({ revision: 0 }, { what, zone });
    const type: FailureType = 'GateFailed';
    if (silent.includes(instanceId))
      throw ApplicationFailure.nonRetryable(
        `Cannot use ${machine}: its HAProxy router is not responding`,
        type,
      );
  });
}
