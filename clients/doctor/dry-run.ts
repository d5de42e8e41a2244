/** A request to EC2 that is checked and not done. */
import { loadEc2, type AwsClients } from '../../connections/aws.ts';

const id = (prefix: string): string => `${prefix}-00000000000000000`;

/** What calls ask for, each taking what it knows. Nothing of it is there, so that nothing could happen to it. */
const INPUT = {
  ...{ VpcId: id('vpc'), SubnetId: id('subnet'), RouteTableId: id('rtb'), GatewayId: id('igw') },
  ...{ InternetGatewayId: id('igw'), GroupId: id('sg'), InstanceId: id('i'), ImageId: id('ami') },
  ...{ AllocationId: id('eipalloc'), Resources: [id('vpc')], Tags: [{ Key: 'Name', Value: 'doctor' }] },
  ...{ NetworkAclId: id('acl'), VpcEndpointIds: [id('vpce')], ServiceName: 'com.amazonaws.us-east-1.s3' },
  ...{ CidrBlock: '172.16.0.0/24', DestinationCidrBlock: '0.0.0.0/0' },
  ...{ Name: 'doctor', GroupName: 'doctor', Description: 'doctor', MinCount: 1, MaxCount: 1 },
};

/**
 * Whether whoever asks may do something.
 *
 * @param action as EC2 names it: `CreateVpc`
 * @returns nothing where EC2 cannot tell: it has no dry run of this, or looked at what is named first
 */
export async function dryRun(ec2: AwsClients['ec2'], action: string): Promise<boolean | undefined> {
  const commands = loadEc2() as unknown as Readonly<Record<string, DryCommand | undefined>>;
  const Command = commands[`${action}Command`];
  if (Command === undefined) return undefined;
  const association = action === 'DisassociateAddress' ? id('eipassoc') : id('rtbassoc');
  const command = new Command({ ...INPUT, AssociationId: association, DryRun: true });
  command.middlewareStack.add(onlyDry, { step: 'build', name: 'onlyDry' });
  try {
    await ec2.send(command as never);
    // Whatever was asked, it was done: no change is sent that says nothing of being dry.
    return true;
  } catch (error) {
    const { name } = error as Error;
    if (name === 'DryRunOperation') return true;
    if (name === 'UnauthorizedOperation') return false;
    if (name === NOT_DRY || '$metadata' in (error as object)) return undefined;
    throw error;
  }
}

interface DryCommand {
  new (input: object): {
    readonly middlewareStack: {
      add(middleware: typeof onlyDry, options: { readonly step: 'build'; readonly name: string }): void;
    };
  };
}

const NOT_DRY = 'NotDry';

/** Lets no request pass that would be done: a few calls know no dry run, and the SDK leaves out what a call does not know. */
const onlyDry =
  <Args extends { readonly request: unknown }, Result>(next: (args: Args) => Promise<Result>) =>
  (args: Args): Promise<Result> => {
    const { body } = args.request as { readonly body?: unknown };
    if (String(body).includes('DryRun=true')) return next(args);
    throw Object.assign(new Error('It would be done'), { name: NOT_DRY });
  };
