/**
 * The account's default KMS key for EBS, which the emulator neither reports nor gives to new volumes.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_GetEbsDefaultKmsKeyId.html
 */
import { ec2Response, type AwsBehaviorMiddleware } from '../proxy/call.ts';

const AWS_MANAGED = 'alias/aws/ebs';

export function defaultEbsKeyEmulation(): AwsBehaviorMiddleware {
  let kmsKeyId = AWS_MANAGED;
  return {
    name: 'default-volume-key',
    actions: [
      'ec2:CreateVolume',
      ...['Get', 'Modify', 'Reset'].map((verb) => `ec2:${verb}EbsDefaultKmsKeyId`),
    ],
    async apply(call, next) {
      if (call.action === 'CreateVolume') {
        const usesDefault = call.params.get('Encrypted') === 'true' && !call.params.has('KmsKeyId');
        if (usesDefault && kmsKeyId !== AWS_MANAGED) call.params.set('KmsKeyId', kmsKeyId);
        return next(call);
      }
      if (!call.action.startsWith('Get')) kmsKeyId = call.params.get('KmsKeyId') ?? AWS_MANAGED;
      return ec2Response(call, { kmsKeyId });
    },
  };
}
