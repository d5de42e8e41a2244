/** Lets an administrator sign their own certificates while the control plane does not answer. */
import { readInstallation, readSettings } from '../../connections/control-plane/documents.ts';
import { ClientError } from '../../connections/errors.ts';
import { personWithArn, type UserAccessCertificates, type AccessRequest } from '../../domain/access.ts';
import type { ContextFile } from '../../domain/context.ts';
import { sharedContextOf } from '../../domain/control-plane/installation.ts';
import { modulePath } from '../../bin/installation.ts';
import { getCallerIdentity } from '../../planning/account/account.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { type AwsClients, withAws, isAccessDenied } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { promisify } from 'node:util';
import { execFile } from 'node:child_process';

/** An installed control plane has its own list of users and its own policy, which only an administrator can read. */
async function readRules(
  context: ZonewrightContext,
  aws: AwsClients,
): Promise<Pick<ContextFile, 'people' | 'approvals'>> {
  if (!context.temporal.awsIdentity) return context;
  const store = { aws, bucket: context.store.bucket };
  const record = await readInstallation(store);
  return record ? sharedContextOf(await readSettings(store, record.wanted)) : {};
}

/**
 * @returns undefined unless the user is a cluster-admin whose AWS credentials can decrypt the zone's CAs
 * @throws {ClientError} if the approval policy forbids it
 */
export const signInEmergency = (
  context: ZonewrightContext,
  request: Omit<AccessRequest, 'proof'>,
  outage: unknown,
): Promise<UserAccessCertificates | undefined> =>
  withAws(context, async (aws) => {
    try {
      const { people, approvals } = await readRules(context, aws);
      if (people === undefined) return undefined;
      const { arn } = await getCallerIdentity(aws);
      const listed = personWithArn(people, arn);
      if (listed?.may !== 'cluster-admin') return undefined;
      if (approvals?.emergencyAccess === false)
        throw new ClientError(
          'refused',
          `Cannot grant access to "${request.zone}" without the control plane: "approvals.emergencyAccess" is false`,
          { cause: outage },
        );
      const grant = {
        ...request,
        person: listed.person,
        may: listed.may,
        aws: arn,
        emergency: reasonOf(outage),
      };
      const signer = promisify(execFile)(process.execPath, [modulePath('workers/sign-access.ts')]);
      signer.child.stdin?.end(JSON.stringify({ context, grant }));
      return (JSON.parse((await signer).stdout) as UserAccessCertificates | null) ?? undefined;
    } catch (error) {
      if (isAccessDenied(error)) return undefined;
      throw error;
    }
  });
