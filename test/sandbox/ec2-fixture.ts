/** Creates EC2 resources behind the AWS API proxy, and waits until they can be used. */
import { randomUUID } from 'node:crypto';
import type { EC2 } from '@aws-sdk/client-ec2';
import { untilValue } from '../waiting.ts';
import type { TestAwsProxy } from './aws-proxy-fixture.ts';

export async function createNetwork(ec2: EC2): Promise<{ VpcId: string; SubnetId: string }> {
  const VpcId = (await ec2.createVpc({ CidrBlock: '10.0.0.0/16' })).Vpc!.VpcId!;
  const { Subnet } = await ec2.createSubnet({
    VpcId,
    CidrBlock: '10.0.0.0/24',
    AvailabilityZone: 'us-east-1a',
  });
  return { VpcId, SubnetId: Subnet!.SubnetId! };
}

export const waitForState = (ec2: EC2, id: string, state: string, seconds = 30): Promise<unknown> =>
  untilValue(
    async () => {
      const { Reservations } = await ec2.describeInstances({ InstanceIds: [id] });
      return Reservations![0]!.Instances![0]!.State!.Name === state;
    },
    undefined,
    seconds,
  );

export async function launchInstance(front: TestAwsProxy, ec2: EC2, SubnetId: string): Promise<string> {
  const { Instances } = await ec2.runInstances({
    ImageId: front.sourceImageId,
    InstanceType: 't3.micro',
    SubnetId,
    MinCount: 1,
    MaxCount: 1,
  });
  const id = Instances![0]!.InstanceId!;
  await waitForState(ec2, id, 'running');
  return id;
}

export async function stopInstance(ec2: EC2, id: string, manner: object = {}): Promise<void> {
  await ec2.stopInstances({ InstanceIds: [id], ...manner });
  await waitForState(ec2, id, 'stopped');
}

/** The image and its snapshot are tagged like those of a bake. */
export async function createImage(front: TestAwsProxy, ec2: EC2, SubnetId: string): Promise<string> {
  const InstanceId = await launchInstance(front, ec2, SubnetId);
  await stopInstance(ec2, InstanceId);
  const Tags = [{ Key: 'zonewright:bake', Value: 'test' }];
  const TagSpecifications = (['image', 'snapshot'] as const).map((ResourceType) => ({ ResourceType, Tags }));
  const { ImageId = '' } = await ec2.createImage({ InstanceId, Name: randomUUID(), TagSpecifications });
  await untilValue(
    async () => (await ec2.describeImages({ ImageIds: [ImageId] })).Images![0]!.State === 'available',
  );
  return ImageId;
}
