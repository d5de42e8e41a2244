/** Creates a VPC that is tagged for a zone but is not in its manifest, like one that a lost operation left behind. */
import { CreateVpcCommand } from '@aws-sdk/client-ec2';
import { toAwsTagList } from '../../activities/cloud/aws/tags.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { ownerTags } from '../../domain/resources/resource.ts';

export async function createStrayVpc(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  { zone, environment }: { readonly zone: string; readonly environment: string },
): Promise<{ readonly kind: 'vpc'; readonly id: string }> {
  const owner = {
    zone,
    environment,
    operation: 'forgotten',
    step: 'network/vpc',
    incarnation: 1,
    name: zone,
  };
  const TagSpecifications = [{ ResourceType: 'vpc' as const, Tags: toAwsTagList(ownerTags(owner, 1)) }];
  const { Vpc } = await ec2.send(new CreateVpcCommand({ CidrBlock: '10.250.0.0/24', TagSpecifications }));
  return { kind: 'vpc', id: Vpc?.VpcId ?? '' };
}
