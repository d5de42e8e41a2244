/**
 * Signs an administrator's certificates in an emergency. It reads a context and a grant from stdin, and prints the
 * certificates, or `null` if AWS denies access. As a process of its own, it keeps the CAs' keys out of a long-lived tunnel.
 */
import { json } from 'node:stream/consumers';
import type { ZonewrightContext } from '../connections/contexts.ts';
import type { AccessGrant } from '../domain/access.ts';
import { withAws, isAccessDenied } from '../connections/aws.ts';
import { issueAccess } from '../activities/pki/issue-access.ts';
import { MINUTE } from '../domain/durations.ts';
import { exitWithError } from './exit.ts';

const { context, grant } = (await json(process.stdin)) as {
  context: ZonewrightContext;
  grant: Omit<AccessGrant, 'issuedAt'>;
};

await withAws(context, (aws) =>
  issueAccess(
    aws,
    context.store.bucket,
    { ...grant, issuedAt: new Date() },
    AbortSignal.timeout(MINUTE),
  ).catch((error: unknown) => (isAccessDenied(error) ? null : Promise.reject(error))),
).then((certificates) => process.stdout.write(JSON.stringify(certificates)), exitWithError);
