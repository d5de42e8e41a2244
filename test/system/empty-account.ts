/** An empty account in an ordinary sandbox, which the CLI reaches through `aws.endpoint`. */
import { openEmptyAccount } from './account.ts';

export { BUCKET, cleanUps, DOMAIN, scratch, setInYaml } from './account.ts';
export const SANDBOX_HOME = '/var/lib/zonewright/aws-guide';
export const { state, connection, ec2, s3, sandboxCall, terminate, computerOf, removeImages } =
  await openEmptyAccount({ home: SANDBOX_HOME });
await removeImages();
