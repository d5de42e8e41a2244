/** Simulates non-EC2 hosts: plain Debian machines that reach a VPC through a network interface, as if over a VPN. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import type { SimulatedAccount } from '../proxy/world.ts';

export const nonEc2HostSchema = z.strictObject({
  interfaceId: z.string().regex(/^eni-[0-9a-f]+$/),
  address: z.ipv4(),
});

const idOf = (interfaceId: string): string => interfaceId.replace('eni-', 'host-');

/** Boots a simulated non-EC2 machine, which has no instance metadata or credentials. Returns its machine id. */
export async function bootNonEc2Host(
  world: SimulatedAccount,
  home: string,
  { interfaceId, address }: z.output<typeof nonEc2HostSchema>,
): Promise<{ id: string }> {
  const { images, mirror, machines, ec2Lock } = world;
  const instanceId = idOf(interfaceId);
  const withoutCloud = join(home, 'host-layer');
  mkdirSync(join(withoutCloud, 'etc/cloud'), { recursive: true });
  writeFileSync(join(withoutCloud, 'etc/cloud/cloud-init.disabled'), '');
  mirror.guests.set(interfaceId, { instanceId, outside: address });
  await ec2Lock(() => mirror.apply());
  const source = images.images.findLast(({ ownerId }) => ownerId !== world.accountId);
  await machines.boot({
    instanceId,
    interfaceId,
    hostname: 'host',
    layers: [withoutCloud, ...images.layerPaths(source?.layers ?? [])],
  });
  return { id: instanceId };
}

/** Stops and deletes all simulated non-EC2 machines. */
export async function removeNonEc2Hosts({ mirror, machines, ec2Lock }: SimulatedAccount): Promise<void> {
  for (const [interfaceId, { instanceId, outside }] of mirror.guests) {
    if (outside === undefined) continue;
    await machines.stop(instanceId, 1);
    await machines.remove(instanceId);
    mirror.guests.delete(interfaceId);
  }
  await ec2Lock(() => mirror.apply());
}
