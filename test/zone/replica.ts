/** Gives the running sandbox a replica, and loses its zone store, for the disaster recovery tests. */
import { readFileSync } from 'node:fs';
import { PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { workerRoleName } from '../../domain/aws/account-names.ts';
import { sandboxContextFile, type ContextFile, type ReplicaSettings } from '../../domain/context.ts';
import { replicaWorkerStatements } from '../../domain/iam/replica-policies.ts';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { sandboxHome, writePrivateJson } from '../../sandbox/state.ts';
import { replaceBucket, replaceSealingKey } from '../activities/lost-store.ts';
import { good, sandbox } from '../system/cli.ts';

/** A locked replica in another region than the sandbox's. */
export const REPLICA = {
  bucket: 'zonewright-dev-replica',
  region: 'eu-west-1',
  kmsKey: 'alias/zonewright-replica',
  objectLock: { mode: 'compliance', days: 1 },
} as const satisfies ReplicaSettings;

const PKI_POLICY = { RoleName: workerRoleName('pki'), PolicyName: 'replica' };

/** Creates the replica and restarts the Temporal workers with it. From then on, each proven backup is copied. */
export async function addReplica(): Promise<void> {
  setReplica(REPLICA);
  await good('aws', 'setup', '--replica', '--yes');
  await allowReplica();
  await restartWorkers();
}

/** On AWS, "aws setup" adds these statements. The sandbox's roles are not in a stack. */
export async function allowReplica(): Promise<void> {
  const Statement = replicaWorkerStatements(REPLICA, sandbox());
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await withAws(loadContext('sandbox'), ({ iam }) =>
    iam.send(new PutRolePolicyCommand({ ...PKI_POLICY, PolicyDocument })),
  );
}

/**
 * Deletes the zone store and its KMS key, and puts an empty bucket and a new key with the same names in their place.
 * Every zone of the sandbox loses its manifest, so destroy the zones first, or import them with `--zone-state`.
 */
export const loseBucketAndKey = (): Promise<void> =>
  withAws(loadContext('sandbox'), async (aws) => {
    await replaceBucket(aws, sandbox().bucket);
    await replaceSealingKey(aws);
  });

function setReplica(replica: ReplicaSettings | undefined): void {
  const file = sandboxContextFile(sandboxHome());
  const context = JSON.parse(readFileSync(file, 'utf8')) as ContextFile;
  writePrivateJson(file, {
    ...context,
    store: { bucket: context.store.bucket, ...(replica && { replica }) },
  });
}

/** Workers read the context when they start. */
async function restartWorkers(): Promise<void> {
  await terminateProcesses(
    sandbox().processes.filter(({ name }) => name === 'workers'),
    15_000,
  );
  await good('sandbox', 'up');
}
