/** `zonewright aws policy --for`: the IAM policies of users and pipelines. */
import { z } from 'zod';
import { withAws } from '../../../connections/aws.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { ClientError } from '../../../connections/errors.ts';
import {
  githubTrustPolicy,
  pipelinePolicy,
  userPolicy,
  viewerPolicy,
} from '../../../domain/iam/client-policies.ts';
import { parse } from '../../../domain/input/parse.ts';
import { payloadKmsKeysOf } from '../../../domain/payload-encryption.ts';
import { zoneNameSchema } from '../../../domain/zone/spec/zone-names.ts';
import { getCallerIdentity } from '../../../planning/account/account.ts';
import type { Output } from '../../terminal/output.ts';

export interface ClientPolicyOptions {
  readonly for?: 'user' | 'viewer' | 'pipeline';
  readonly zone?: readonly string[];
  readonly github?: string;
}

const githubSchema = z
  .string()
  .regex(
    /^[\w@-]+\/[\w.@-]+(:[\w./+-]+)?$/,
    'OWNER/REPOSITORY or OWNER/REPOSITORY:BRANCH, without wildcards',
  );

export async function printClientPolicy(output: Output, options: ClientPolicyOptions): Promise<void> {
  const { for: client, zone: zones, github } = options;
  if (client !== 'pipeline' && (zones ?? github) !== undefined)
    throw new ClientError('usage', `Cannot use ${zones ? '--zone' : '--github'} without "--for pipeline"`);
  for (const zone of zones ?? []) parse(zoneNameSchema, zone, '--zone');
  const [repository, branch = 'main'] = parse(githubSchema.optional(), github, '--github')?.split(':') ?? [];
  const context = loadContext();
  const { accountId } = await withAws(context, getCallerIdentity);
  const { region } = context.aws;
  const { bucket } = context.store;
  const place = { region, accountId, bucket, payloadKmsKeys: payloadKmsKeysOf(context) };
  const print = (name: string, policy: object): void =>
    output.result({ format: 'policies/1', policies: { [name]: policy } }, JSON.stringify(policy, null, 2));
  if (repository !== undefined) print('pipeline-trust', githubTrustPolicy(place, repository, branch));
  else if (client === 'pipeline') print('pipeline', pipelinePolicy(place, zones));
  else if (client === 'viewer') print('viewer', viewerPolicy(place));
  else print('user', userPolicy(place));
}
