/** The machine that the record names: the instance that a command has launched, or a replacement for it. */
import type { Instance } from '@aws-sdk/client-ec2';
import { MACHINE_FILE, type MachineFile } from '../../domain/control-plane/machine.ts';
import { instanceStep } from '../../domain/plans/control-plane/steps.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import { describeInstances } from '../../connections/ec2-readers.ts';
import { renderCloudConfig } from '../../machine/user-data.ts';
import type { Installation } from '../../domain/control-plane/installation.ts';

export function renderUserData(
  { context, bucket }: ControlPlaneAccount,
  { machineNumber }: Installation,
  takesOver?: MachineFile['takesOver'],
): string {
  const machine: MachineFile = { region: context.aws.region, bucket, machineNumber, takesOver };
  return renderCloudConfig('the control plane', {
    files: [{ path: MACHINE_FILE, content: JSON.stringify(machine), permissions: '0644' }],
    commands: [['systemctl', 'start', '--no-block', 'zonewright-server.service']],
  });
}

/** Returns the newest instance, in any state. */
export async function findInstance(
  { aws }: ControlPlaneAccount,
  record: Installation,
): Promise<Instance | undefined> {
  const instances = await describeInstances(aws, [
    { Name: `tag:${TAG_PREFIX}operation`, Values: [record.id] },
    { Name: `tag:${TAG_PREFIX}step`, Values: [instanceStep(record)] },
  ]);
  return instances.toSorted((a, b) => Number(a.LaunchTime) - Number(b.LaunchTime)).at(-1);
}
