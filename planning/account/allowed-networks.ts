/** Reads which networks the `aws` worker's role may connect zones to, and checks a zone file against them. */
import { loadIamSdk, type AwsClients } from '../../connections/aws.ts';
import { iamNamingOf, workerRoleName } from '../../domain/aws/account-names.ts';
import { InvalidInput } from '../../domain/errors.ts';
import {
  ALLOWED_NETWORKS_POLICY,
  networkIdsIn,
  networkIdsOfZone,
} from '../../domain/iam/allowed-networks.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { RequestDependencies } from '../sources.ts';

/** Returns undefined if the role has no such list: it does not exist, is the user's own, or is of an earlier release. */
export async function readAllowedNetworks(
  { iam }: Pick<AwsClients, 'iam'>,
  RoleName: string,
): Promise<string[] | undefined> {
  const { GetRolePolicyCommand, NoSuchEntityException } = loadIamSdk();
  try {
    const command = new GetRolePolicyCommand({ RoleName, PolicyName: ALLOWED_NETWORKS_POLICY });
    const { PolicyDocument = '' } = await iam.send(command);
    return networkIdsIn(decodeURIComponent(PolicyDocument));
  } catch (error) {
    if (error instanceof NoSuchEntityException) return undefined;
    throw error;
  }
}

export const assertNetworksAllowed = (
  sources: Pick<RequestDependencies, 'context' | 'progress'>,
  aws: Pick<AwsClients, 'iam'>,
  spec: ZoneSpec,
  file: string,
): Promise<void> =>
  assertIdsAllowed(
    sources,
    aws,
    file,
    spec.network.vpc ? 'network.vpc' : 'network.routes',
    networkIdsOfZone(spec),
  );

/**
 * Only warns if the context does not show that the `aws` worker uses its role: it may run as an administrator.
 *
 * @throws {InvalidInput} naming each id that the role may not use
 */
export async function assertIdsAllowed(
  { context, progress }: Pick<RequestDependencies, 'context' | 'progress'>,
  aws: Pick<AwsClients, 'iam'>,
  file: string,
  path: string,
  ids: readonly string[],
): Promise<void> {
  if (ids.length === 0) return;
  const configured = context.aws.roles?.aws?.split('/').at(-1);
  const role = configured ?? workerRoleName('aws', iamNamingOf(context.aws));
  const allowed = await readAllowedNetworks(aws, role).catch((error: unknown) => {
    if (!(error as Error).name.startsWith('AccessDenied')) throw error;
    progress(`Cannot check whether role "${role}" may use "${path}": iam:GetRolePolicy is denied`);
    return undefined;
  });
  if (allowed === undefined) return;
  const missing = [...new Set(ids)].filter((id) => !allowed.includes(id));
  if (missing.length === 0) return;
  const remedy = `run "zonewright aws setup --allow ${missing.join(' ')}" as an administrator`;
  if (configured === undefined) {
    progress(
      `Warning: role "${role}" may not use "${path}". If the aws worker uses that role, first ${remedy}.`,
    );
    return;
  }
  const expected = `networks that role "${role}" may use: ${remedy}`;
  throw new InvalidInput(file, [{ path, value: missing, expected }]);
}
