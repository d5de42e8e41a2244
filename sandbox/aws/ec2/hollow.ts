/**
 * Hollow instances: EC2 has them like any other, and nothing boots for them. They have no place in the computer's network, so
 * there can be hundreds; whoever wants them to say something speaks for them.
 */
import type { MetadataSource, RoleCredentials } from '../../machines/model.ts';
import { requireInstance } from '../rules/describe-instances.ts';
import { userDataOf } from '../rules/instance-attributes.ts';
import type { World } from '../proxy/world.ts';

/** What a machine would learn from its metadata. */
export interface HollowInstance {
  readonly privateIp: string;
  readonly userData: string;
  readonly credentials: RoleCredentials | undefined;
}

export const hollowDoor = (world: World, metadata: MetadataSource) => ({
  /** Instances of this type are hollow from now on; none without one. */
  choose(instanceType: string | undefined): void {
    world.instances.hollowType = instanceType;
  },
  /** Ids of those that run and are reached. */
  running: (): string[] =>
    world.instances.all
      .filter((one) => one.isHollow && one.state === 'running' && !one.isCutOff)
      .map(({ id }) => id),
  instance: async (id: string): Promise<HollowInstance> => ({
    privateIp: requireInstance(world, id).privateIp,
    userData: Buffer.from((await userDataOf(world, id)) ?? []).toString(),
    credentials: await metadata.credentials(id),
  }),
});
export type HollowDoor = ReturnType<typeof hollowDoor>;

/** Whether a call is about hollow instances and no others: the network has nothing to follow then. */
export function isOfHollow({ instances }: World, params: URLSearchParams): boolean {
  const values = new Set(params.values());
  const named = instances.all.filter(({ id, interfaceId }) => values.has(id) || values.has(interfaceId));
  return named.length === 0
    ? params.get('InstanceType') === instances.hollowType
    : named.every(({ isHollow }) => isHollow);
}
