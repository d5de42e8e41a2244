/** The IAM policy of the control plane's machine. Its servers assume the workers' roles for everything else. */
import { workerRoleArn, slackRoleArn } from '../aws/account-names.ts';
import { partitionOf } from '../aws/partitions.ts';
import { ebsKmsPolicyStatement } from '../aws/volume-keys.ts';
import { workerRolesFor } from '../aws/worker-roles.ts';
import {
  CONTROL_PLANE_FOLDER,
  CONTROL_PLANE_KMS_PURPOSE,
  MACHINE_OUTPUT_FOLDER,
} from '../control-plane/installation.ts';
import { storeKmsPolicyStatement } from '../store/keys.ts';
import { workerPolicy, type Policy, type PolicyAccountContext } from './worker-policies.ts';
import { alertTopicArn, METRIC_NAMESPACE } from '../control-plane/alarms.ts';
import { CONTROL_PLANE_TAG } from '../control-plane/machine.ts';

export function controlPlanePolicy(place: PolicyAccountContext): Policy {
  const { region, accountId, bucket, payloadKmsKeys } = place;
  const store = `arn:${partitionOf(region)}:s3:::${bucket}`;
  const roles = workerRolesFor(payloadKmsKeys).map((role) => workerRoleArn(role, place));
  return {
    Version: '2012-10-17',
    Statement: [
      { Effect: 'Allow', Action: ['sts:AssumeRole'], Resource: [...roles, slackRoleArn(place)] },
      { Effect: 'Allow', Action: ['s3:ListBucket'], Resource: [store] },
      { Effect: 'Allow', Action: ['s3:GetObject'], Resource: [`${store}/${CONTROL_PLANE_FOLDER}*`] },
      { Effect: 'Allow', Action: ['s3:PutObject'], Resource: [`${store}/${MACHINE_OUTPUT_FOLDER}*`] },
      {
        Effect: 'Allow',
        Action: ['kms:Decrypt', 'kms:GenerateDataKey'],
        Resource: [`arn:${partitionOf(region)}:kms:${region}:${accountId}:key/*`],
        Condition: { StringEquals: { 'kms:EncryptionContext:purpose': CONTROL_PLANE_KMS_PURPOSE } },
      },
      // A replacement instance takes over the volume and the address.
      { Effect: 'Allow', Action: ['ec2:DescribeAddresses', 'ec2:DescribeVolumes'], Resource: ['*'] },
      {
        Effect: 'Allow',
        Action: ['ec2:AssociateAddress', 'ec2:AttachVolume'],
        Resource: [`arn:${partitionOf(region)}:ec2:${region}:${accountId}:*/*`],
        Condition: { StringLike: { [`aws:ResourceTag/${CONTROL_PLANE_TAG}`]: '*' } },
      },
      // EC2 uses the volume's key with the permissions of the role that attaches it.
      ebsKmsPolicyStatement(place),
      {
        Effect: 'Allow',
        Action: ['cloudwatch:PutMetricData'],
        Resource: ['*'],
        Condition: { StringEquals: { 'cloudwatch:namespace': METRIC_NAMESPACE } },
      },
      { Effect: 'Allow', Action: ['sns:Publish'], Resource: [alertTopicArn(place)] },
      storeKmsPolicyStatement(place),
      // The metrics server and the notifier read payloads, as the workflow worker does.
      ...workerPolicy('workflows', place).Statement,
    ],
  };
}
