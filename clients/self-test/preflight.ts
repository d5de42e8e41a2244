/** Checks that a self-test would prove the IAM policies, and that it could clean up afterwards. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { personWithArn } from '../../domain/access.ts';
import { approversOf, isPermitted, withEquivalentOperations } from '../../domain/approvals/permissions.ts';
import { scopeOf, traitsOf } from '../../domain/approvals/scope.ts';
import { iamNamingOf, isSessionOfRole, workerRoleArn } from '../../domain/aws/account-names.ts';
import { partitionOf } from '../../domain/aws/partitions.ts';
import { WORKER_ROLES } from '../../domain/aws/worker-roles.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { getCallerIdentity, type AwsCallerIdentity } from '../../planning/account/account.ts';
import { runQueryWorkflow } from '../../planning/zones/inspect.ts';
import {
  findActionsDeniedToCaller,
  findMissingTemporalWorkerPermissions,
  type DoctorContext,
} from '../doctor/permissions.ts';
import type { SelfTestSession } from './operations.ts';
import { OPERATION_STAGES } from '../../domain/self-test/report.ts';

export const noControlPlaneError = ({ name }: ZonewrightContext, cause?: unknown): ClientError =>
  new ClientError('refused', `Cannot use the control plane of context "${name}"`, {
    cause,
    expectation: 'a running control plane; start it with "zonewright control-plane up" or "zonewright serve"',
  });

/** @throws {ClientError} or {InvalidInput} with the remedy */
export async function assertPermissions(session: SelfTestSession, zone: string): Promise<void> {
  const { context, progress } = session;
  const issues = await withAws(context, async (aws) => {
    const caller = await getCallerIdentity(aws);
    await assertLeastPrivilege(session, caller, zone);
    assertNeedsNoOtherUser(context, caller, zone);
    const doctor = { aws, context, caller, onWorker: false };
    const ofWorkers = WORKER_ROLES.map((role) =>
      findMissingTemporalWorkerPermissions(doctor, role, progress),
    );
    return (await Promise.all([cleanUpIssues(doctor, progress), ...ofWorkers])).flat();
  });
  if (issues.length > 0) throw new InvalidInput('the account for a self-test', issues);
}

/** Asks the `aws` worker for its identity, because it may have started before the context was changed. */
async function assertLeastPrivilege(
  { context, client }: SelfTestSession,
  { accountId }: AwsCallerIdentity,
  zone: string,
): Promise<void> {
  const worker = await runQueryWorkflow<AwsCallerIdentity>(client, 'LookAtWorkerIdentity', { zone }).catch(
    (cause: unknown) => {
      throw noControlPlaneError(context, cause);
    },
  );
  if (worker === undefined) throw noControlPlaneError(context);
  const place = { ...iamNamingOf(context.aws), accountId };
  const refuse = (why: string): ClientError =>
    new ClientError('refused', `Cannot prove the IAM policies: ${why}`, {
      expectation:
        'the least-privilege roles; run "zonewright aws setup --trust ARN" with the identity of "serve", copy the printed "aws.roles" into the context, and restart "serve"',
    });
  if (!isSessionOfRole(worker.arn, workerRoleArn('aws', place)))
    throw refuse(`the "aws" Temporal worker runs as "${worker.arn}"`);
  const { roles } = context.aws;
  const other = roles && WORKER_ROLES.find((role) => roles[role] !== workerRoleArn(role, place));
  if (other) throw refuse(`"aws.roles.${other}" is not "${workerRoleArn(other, place)}"`);
}

function assertNeedsNoOtherUser(
  { approvals, people = {} }: ZonewrightContext,
  { arn }: AwsCallerIdentity,
  zone: string,
): void {
  if (approvals === undefined) return;
  const policy = withEquivalentOperations(approvals);
  const user = personWithArn(people, arn)?.person ?? arn;
  const refused = [...OPERATION_STAGES, 'DestroyZone', 'WipeZone'].filter((type) => {
    const scope = scopeOf(type, { zone });
    const isApproved = !traitsOf(type).approval || approversOf(policy, scope, user).includes(user);
    return !isApproved || !isPermitted(policy, user, 'start', scope);
  });
  if (refused.length === 0) return;
  throw new ClientError(
    'refused',
    `Cannot run a self-test: "${user}" may not run ${refused.join(', ')} alone`,
    {
      expectation: `"approvals" that let this user start and approve them in ${zone}, without a second person`,
    },
  );
}

/** The CLI deletes the image and the backups itself, with the user's credentials. */
async function cleanUpIssues(doctor: DoctorContext, skip: (reason: string) => void): Promise<InputIssue[]> {
  const { context, caller } = doctor;
  const bucket = `arn:${partitionOf(context.aws.region)}:s3:::${context.store.bucket}`;
  const value = await findActionsDeniedToCaller(
    doctor,
    [
      {
        Effect: 'Allow',
        Action: ['ec2:DeregisterImage', 'ec2:DeleteSnapshot', 'ec2:DescribeSnapshots'],
        Resource: ['*'],
      },
      { Effect: 'Allow', Action: ['s3:ListBucketVersions'], Resource: [bucket] },
      { Effect: 'Allow', Action: ['s3:PutObject', 's3:DeleteObjectVersion'], Resource: [`${bucket}/*`] },
    ],
    skip,
  );
  const expected = "an administrator's credentials, which allow these actions";
  return value.length === 0 ? [] : [{ path: `permissions of ${caller.arn}`, value, expected }];
}
