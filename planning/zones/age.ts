/** Asks EC2 how old a zone's image is. */
import type { Image } from '@aws-sdk/client-ec2';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { ageNotes } from '../../domain/zone/state/age.ts';
import { type AwsClients, loadEc2Sdk } from '../../connections/aws.ts';

/** A deleted image has no known age. Never rejects. */
export async function readAgeNotes(
  aws: Pick<AwsClients, 'ec2'>,
  { spec, imageId }: { readonly spec: ZoneSpec; readonly imageId: string | undefined },
  now: number = Date.now(),
): Promise<string[]> {
  async function describe(id: string | undefined): Promise<Image | undefined> {
    if (id === undefined) return undefined;
    const command = new (loadEc2Sdk().DescribeImagesCommand)({
      Filters: [{ Name: 'image-id', Values: [id] }],
      IncludeDeprecated: true,
    });
    return (await aws.ec2.send(command)).Images?.[0];
  }
  const kubernetesVersion = spec.kubernetes.version;
  try {
    const image = await describe(imageId);
    const source = await describe(image?.Tags?.find(({ Key }) => Key === 'zonewright:source-image')?.Value);
    return ageNotes({ kubernetesVersion, bakedAt: image?.CreationDate, sourceImageName: source?.Name }, now);
  } catch (error) {
    return [
      ...ageNotes({ kubernetesVersion }, now),
      `the age of the image was not checked: ${(error as Error).name}`,
    ];
  }
}
