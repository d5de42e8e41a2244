/** Checks that every part of an environment can decrypt what the others encrypt. */
import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { loadPayloadKey } from '../../connections/payloads/keys.ts';
import { listWorkerKeys } from '../../connections/payloads/worker-keys.ts';
import type { WorkerRole } from '../../domain/aws/worker-roles.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';
import type { DoctorContext } from './permissions.ts';

/** Loads each key: on a Temporal worker's machine with that worker's role, otherwise as the user. */
export async function findPayloadKeyIssues(
  { context, onWorker }: DoctorContext,
  [role]: readonly WorkerRole[],
): Promise<InputIssue[]> {
  const issues = (context.payloadEncryption?.keys ?? []).map(async (key, index): Promise<InputIssue[]> => {
    try {
      await loadPayloadKey(context, key, onWorker ? role : undefined);
      return [];
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const value = error.cause === undefined ? error.message : `${error.message}: ${reasonOf(error.cause)}`;
      return [
        { path: `payloadEncryption.keys[${index}]`, value, expected: error.expectation ?? 'a usable key' },
      ];
    }
  });
  return (await Promise.all(issues)).flat();
}

/** Finds zones whose borders do not connect to the zone proxy, and so could not read encrypted tasks. */
export async function findZonesWithoutProxy({ aws, context }: DoctorContext): Promise<InputIssue[]> {
  const zones = await listZoneManifests(aws, context.store.bucket);
  return zones.flatMap(({ zone, state, facts }) =>
    facts === undefined || state === 'destroyed' || facts.temporal.address === context.zoneProxy?.address
      ? []
      : {
          path: `Temporal address of ${zone}`,
          value: facts.temporal.address,
          expected: `"zoneProxy.address", because only the proxy decrypts a border's tasks: run "zonewright migrate ${zone}" before you encrypt`,
        },
  );
}

/** Compares the context's keys with those of each running Temporal worker. */
export async function findWorkersWithOtherKeys(
  client: Client,
  context: ZonewrightContext,
): Promise<InputIssue[]> {
  const own = context.payloadEncryption?.keys.map(({ id }) => id) ?? [];
  const roles = Object.keys(TASK_QUEUES) as (keyof typeof TASK_QUEUES)[];
  const issues = roles.map(async (role) =>
    (await listWorkerKeys(client, role)).flatMap(({ identity, keyIds }): InputIssue[] => {
      const lacking = own.filter((id) => !keyIds.includes(id));
      const further = keyIds.filter((id) => !own.includes(id));
      const expected = [
        ...lacking.map((id) => `a worker that has "${id}": add the key to its context and restart it`),
        ...further.map((id) => `its key "${id}" in "payloadEncryption.keys" of context "${context.name}"`),
      ];
      return expected.map((text) => ({ path: `${role} worker`, value: identity, expected: text }));
    }),
  );
  return (await Promise.all(issues)).flat();
}
