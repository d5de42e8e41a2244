/**
 * Gives a replacement instance the data volume and the Elastic IP. systemd runs this before the supervisor. EC2 attaches a
 * volume to one instance at a time, and nothing here detaches it, so two instances never use the database at once.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { EC2 } from '@aws-sdk/client-ec2';
import { STS } from '@aws-sdk/client-sts';
import { clientConfig, machine, store } from './account.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { readInstallation } from '../../../connections/control-plane/documents.ts';

const RETRY_MS = 2_000;
/** The change of address cuts the connection on which it was requested. */
const ASSOCIATION_TIMEOUT_MS = 5_000;

async function takeOver(ec2: EC2, VolumeId: string, AllocationId: string): Promise<void> {
  if ((await readInstallation(store))?.machineNumber !== machine.machineNumber)
    throw new Error('the record names another machine');
  // The session of an instance's role is named after the instance.
  const InstanceId = (await new STS(clientConfig).getCallerIdentity()).Arn?.split('/').at(-1);
  const { Volumes = [] } = await ec2.describeVolumes({ VolumeIds: [VolumeId] });
  if (!Volumes[0]?.Attachments?.some((one) => one.InstanceId === InstanceId))
    await ec2.attachVolume({ VolumeId, InstanceId, Device: '/dev/sdf' });
  const { Addresses = [] } = await ec2.describeAddresses({ AllocationIds: [AllocationId] });
  if (Addresses[0]?.InstanceId !== InstanceId)
    await ec2.associateAddress(
      { AllocationId, InstanceId },
      { abortSignal: AbortSignal.timeout(ASSOCIATION_TIMEOUT_MS) },
    );
}

for (let shown = ''; machine.takesOver; await sleep(RETRY_MS)) {
  try {
    await takeOver(new EC2(clientConfig), machine.takesOver.volumeId, machine.takesOver.allocationId);
    break;
  } catch (error) {
    const line = `cannot take over the volume and the address yet: ${reasonOf(error)}\n`;
    if (line !== shown) process.stderr.write(line);
    shown = line;
    // Its open connections may be those of the former address.
    store.aws.s3.destroy();
  }
}
