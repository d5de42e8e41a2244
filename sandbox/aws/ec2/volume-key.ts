import type { EmulatedAccount, RequiredPermission } from '../iam/permission.ts';
import type { AwsCall } from '../proxy/call.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';

/**
 * To attach a volume that has a customer managed key, EC2 creates a grant as the caller.
 * https://docs.aws.amazon.com/ebs/latest/userguide/how-ebs-encryption-works.html
 */
export async function attachedKeyPermissions(
  { action, params }: AwsCall,
  { emulator, region, accountId }: EmulatedAccount,
): Promise<RequiredPermission[]> {
  if (action !== 'AttachVolume') return [];
  const volumes = xmlItems(await emulator.ec2('DescribeVolumes'), 'volumeSet');
  const key = xmlText(
    volumes.find(({ volumeId }) => volumeId === params.get('VolumeId')),
    'kmsKeyId',
  );
  if (!key || key.endsWith('alias/aws/ebs')) return [];
  const { Aliases } = await emulator.kms<{ Aliases: Record<string, string>[] }>('ListAliases', {}, region);
  const managed = Aliases.find(({ AliasName }) => AliasName === 'alias/aws/ebs')?.['TargetKeyId'];
  if (managed !== undefined && key.endsWith(managed)) return [];
  const resource = key.includes(':key/') ? key : `arn:aws:kms:${region}:${accountId}:key/*`;
  const context = { 'kms:ViaService': `ec2.${region}.amazonaws.com`, 'kms:GrantIsForAWSResource': 'true' };
  return [{ action: 'kms:CreateGrant', resource, context }];
}
