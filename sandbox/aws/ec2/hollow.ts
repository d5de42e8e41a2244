/**
 * Hollow instances, as in kubemark: EC2 lists them normally, but no machine boots. They are not attached to the host's
 * network, so there can be hundreds. A test that uses them must simulate their agents.
 */
import type { MetadataSource, RoleCredentials } from '../../machines/model.ts';
import { requireInstance } from '../rules/describe-instances.ts';
import { userDataOf } from '../rules/instance-attributes.ts';
import type { SimulatedAccount } from '../proxy/world.ts';

/** The data that a real machine would read from the instance metadata service. */
export interface UnbootedInstance {
  readonly privateIp: string;
  readonly userData: string;
  readonly credentials: RoleCredentials | undefined;
}

export const createUnbootedInstanceApi = (world: SimulatedAccount, metadata: MetadataSource) => ({
  /** Makes new instances of this type hollow (listed by EC2, but never booted). Undefined turns that off. */
  choose(instanceType: string | undefined): void {
    world.instances.hollowType = instanceType;
  },
  /** Returns the ids of the hollow (never booted) instances that are in the running state and not disconnected. */
  running: (): string[] =>
    world.instances.all
      .filter((one) => one.isHollow && one.state === 'running' && !one.isCutOff)
      .map(({ id }) => id),
  instance: async (id: string): Promise<UnbootedInstance> => ({
    privateIp: requireInstance(world, id).privateIp,
    userData: Buffer.from((await userDataOf(world, id)) ?? []).toString(),
    credentials: await metadata.credentials(id),
  }),
});
export type UnbootedInstanceApi = ReturnType<typeof createUnbootedInstanceApi>;

/** Whether a call affects only hollow (never booted) instances, in which case the network needs no update. */
export function affectsOnlyUnbootedInstances(
  { instances }: SimulatedAccount,
  params: URLSearchParams,
): boolean {
  const values = new Set(params.values());
  const named = instances.all.filter(({ id, interfaceId }) => values.has(id) || values.has(interfaceId));
  return named.length === 0
    ? params.get('InstanceType') === instances.hollowType
    : named.every(({ isHollow }) => isHollow);
}
