/**
 * The Auto Scaling group of one that replaces a stopped, terminated or impaired instance. A command launches its instance
 * itself, and attaches it to a new group once it is healthy, so a group never launches a release that has not worked.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { AutoScaling, type AutoScalingGroup } from '@aws-sdk/client-auto-scaling';
import {
  CreateLaunchTemplateCommand,
  DeleteLaunchTemplateCommand,
  DescribeLaunchTemplatesCommand,
  type Instance,
  type RequestLaunchTemplateData,
} from '@aws-sdk/client-ec2';
import { findInstance, renderUserData } from './machine.ts';
import { ADDRESS_STEP, volumeStep } from '../../domain/plans/control-plane/steps.ts';
import type { ControlPlaneAccount, Installer } from './installer.ts';
import { CONTROL_PLANE_MACHINE } from '../../domain/control-plane/machine.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { awsClientConfig, isAccessDenied } from '../../connections/aws.ts';
import type { Installation } from '../../domain/control-plane/installation.ts';

export const GROUP_ACTIONS = [
  'autoscaling:AttachInstances',
  'autoscaling:CreateAutoScalingGroup',
  'autoscaling:CreateOrUpdateTags',
  'autoscaling:DeleteAutoScalingGroup',
  'autoscaling:DescribeAutoScalingGroups',
  'ec2:CreateLaunchTemplate',
  'ec2:DeleteLaunchTemplate',
  'ec2:DescribeLaunchTemplates',
  'iam:CreateServiceLinkedRole',
];

const OWNER_TAG = `${TAG_PREFIX}operation`;
const ownedBy = ({ id }: Installation): { Filters: { Name: string; Values: string[] }[] } => ({
  Filters: [{ Name: `tag:${OWNER_TAG}`, Values: [id] }],
});

/** Also the name of its launch template. A deleted group keeps its name for minutes, so each machine has another. */
const groupName = ({ id, machineNumber }: Installation): string => `zonewright-${id}.${machineNumber}`;

function withAutoScaling<T>(
  { context, aws }: ControlPlaneAccount,
  body: (client: AutoScaling) => Promise<T>,
): Promise<T> {
  const client = new AutoScaling({ ...awsClientConfig(context), credentials: aws.sts.config.credentials });
  return body(client).finally(() => client.destroy());
}

/** Only a group that is being deleted has a status. */
async function listGroups(client: AutoScaling, record: Installation): Promise<AutoScalingGroup[]> {
  const { AutoScalingGroups = [] } = await client.describeAutoScalingGroups(ownedBy(record));
  return AutoScalingGroups.filter(({ Status }) => Status === undefined);
}

const findGroup = async (client: AutoScaling, record: Installation): Promise<AutoScalingGroup | undefined> =>
  (await listGroups(client, record)).find(
    ({ AutoScalingGroupName }) => AutoScalingGroupName === groupName(record),
  );

export async function groupWarnings(account: ControlPlaneAccount, record: Installation): Promise<string[]> {
  const group = await withAutoScaling(account, (client) => findGroup(client, record));
  if (group?.DesiredCapacity === 1) return [];
  return ['nothing would replace a lost instance; run "zonewright control-plane update"'];
}

/** Continues where an interrupted call has stopped. */
export const ensureGroup = ({ account, record }: Installer): Promise<void> =>
  withAutoScaling(account, async (client) => {
    const [group, instance] = await Promise.all([findGroup(client, record), findInstance(account, record)]);
    if (group?.DesiredCapacity === 1 || instance?.InstanceId === undefined) return;
    if (group === undefined) {
      await createTemplate(account, record, instance);
      await createGroup(client, record, instance);
    }
    // This raises the desired capacity to one.
    await client.attachInstances({
      AutoScalingGroupName: groupName(record),
      InstanceIds: [instance.InstanceId],
    });
  });

async function createTemplate(
  account: ControlPlaneAccount,
  record: Installation,
  instance: Instance,
): Promise<void> {
  const command = new CreateLaunchTemplateCommand({
    LaunchTemplateName: groupName(record),
    LaunchTemplateData: copyOf(account, record, instance),
    TagSpecifications: [{ ResourceType: 'launch-template', Tags: [{ Key: OWNER_TAG, Value: record.id }] }],
  });
  await account.aws.ec2.send(command).catch((error: Error) => {
    if (error.name !== 'InvalidLaunchTemplateName.AlreadyExistsException') throw error;
  });
}

/** A replacement has the tags of the original, so the commands find it in the same way. */
function copyOf(
  account: ControlPlaneAccount,
  record: Installation,
  instance: Instance,
): RequestLaunchTemplateData {
  const { [volumeStep(record)]: volumeId = '', [ADDRESS_STEP]: allocationId = '' } = record.resources;
  const Tags = instance.Tags?.filter(({ Key = '' }) => !Key.startsWith('aws:'));
  const Groups = instance.SecurityGroups?.flatMap(({ GroupId }) => GroupId ?? []);
  return {
    ImageId: instance.ImageId,
    InstanceType: instance.InstanceType,
    IamInstanceProfile: { Name: record.instanceProfile },
    UserData: Buffer.from(renderUserData(account, record, { volumeId, allocationId })).toString('base64'),
    MetadataOptions: { HttpTokens: 'required', HttpPutResponseHopLimit: 1 },
    // It needs an address of its own to ask EC2 for the Elastic IP.
    NetworkInterfaces: [
      { DeviceIndex: 0, Groups, AssociatePublicIpAddress: true, DeleteOnTermination: true },
    ],
    BlockDeviceMappings: [
      {
        DeviceName: instance.RootDeviceName,
        Ebs: {
          Encrypted: true,
          VolumeType: 'gp3',
          VolumeSize: CONTROL_PLANE_MACHINE.rootVolumeGiB,
          DeleteOnTermination: true,
        },
      },
    ],
    TagSpecifications: (['instance', 'volume', 'network-interface'] as const).map((ResourceType) => ({
      ResourceType,
      Tags,
    })),
  };
}

export async function createGroup(
  client: AutoScaling,
  record: Installation,
  { SubnetId }: Instance,
  retries = 12,
): Promise<void> {
  try {
    await client.createAutoScalingGroup({
      AutoScalingGroupName: groupName(record),
      LaunchTemplate: { LaunchTemplateName: groupName(record), Version: '1' },
      MinSize: 0,
      MaxSize: 1,
      VPCZoneIdentifier: SubnetId,
      // This adds the status check of the attached volumes to EC2's other two, which are always on.
      HealthCheckType: 'EBS',
      Tags: [{ Key: OWNER_TAG, Value: record.id, PropagateAtLaunch: false }],
    });
  } catch (error) {
    const { name } = error as Error;
    if (name === 'AlreadyExistsFault') return;
    // The new template, and the service-linked role of an account's first group, take a moment to become visible.
    if (retries === 0 || !['ValidationError', 'ServiceLinkedRoleFailure'].includes(name)) throw error;
    await sleep(5_000);
    await createGroup(client, record, { SubnetId }, retries - 1);
  }
}

/** Also terminates their instances. */
export const removeGroups = ({ account, record, progress }: Installer): Promise<void> =>
  withAutoScaling(account, async (client) => {
    const { ec2 } = account.aws;
    const [groups, templates] = await Promise.all([
      listGroups(client, record),
      ec2.send(new DescribeLaunchTemplatesCommand(ownedBy(record))),
    ]).catch((error: unknown) => {
      // A user who may not list the groups cannot have created one either.
      if (!isAccessDenied(error)) throw error;
      progress(`warning: cannot look for an Auto Scaling group: ${reasonOf(error)}`);
      return [];
    });
    for (const { AutoScalingGroupName } of groups ?? [])
      await client.deleteAutoScalingGroup({ AutoScalingGroupName, ForceDelete: true });
    for (const { LaunchTemplateId } of templates?.LaunchTemplates ?? [])
      await ec2.send(new DeleteLaunchTemplateCommand({ LaunchTemplateId }));
  });
