/** A program that uses pools that scale, an existing VPC without a public domain, applications and strict backups. */
import { connect, type OperationResults, type ServicesFile, type ZoneFile } from 'zonewright';

const zone = 'zone03';
const vpc = { id: 'vpc-1', internetGateway: 'igw-1', outbound: 'nat-1', spareCidr: '10.20.10.0/23' };
const spec = {
  zone,
  environment: { name: 'dev', domain: 'dev.internal', index: 0 },
  region: 'us-east-1',
  availabilityZones: ['us-east-1a', 'us-east-1b', 'us-east-1c'],
  image: { recipe: 'builtin:zone' },
  kubernetes: { version: '1.34.3', podCidr: '10.64.0.0/16', serviceCidr: '10.96.0.0/16' },
  network: {
    cidr: '10.20.8.0/23',
    vpc,
    egress: [{ cidr: '10.20.1.0/24', protocol: 'TCP', port: [5432, 6379] }],
  },
  dns: { public: false },
  border: { instanceType: 't3.small' },
  director: { instanceType: 't3.medium' },
  workers: [
    { instanceType: 'm6i.large', instanceTypes: ['m6a.large'], min: 2, max: 10 },
    {
      instanceType: 'c6i.large',
      min: 0,
      max: 20,
      scaleDownAfterSeconds: 600,
      taints: ['batch=yes:NoSchedule'],
    },
  ],
} satisfies ZoneFile;
const services = {
  web: { containers: [{ name: 'web', image: 'web:1', port: 80 }], router: { default: true } },
} satisfies ServicesFile;

export async function planAll(): Promise<string[]> {
  const client = await connect();
  const plans = [
    await client.plan('BakeAmi', {
      recipe: 'builtin:zone',
      vpc: vpc.id,
      cidr: '10.20.12.0/28',
      outbound: 'nat-1',
    }),
    await client.plan('CreateZone', { spec }),
    await client.plan('ApplyServices', { zone, services }),
    await client.plan('ApplyServices', { zone, file: 'shop.yaml', application: 'shop' }),
    await client.plan('RollingServiceUpdate', { zone, service: 'web', rollback: true, withChecks: true }),
    await client.plan('EtcdBackupRestore', { zone, strict: true }),
    await client.plan('RecoveryDrill', { zone, mapRegistry: ['a.example.com=b.example.com'] }),
  ];
  return plans.map(({ text }) => text);
}

export const summaryOfJoin = ({
  machines = [],
  notReplaced = [],
  shortfall,
}: OperationResults['NodeJoin']): string =>
  shortfall ?? `${machines.join(', ')} joined, and ${notReplaced.length} nodes were not replaced`;

export const warningOfBackup = ({
  contentLoss,
  notPinged,
}: OperationResults['EtcdBackupRestore']): string | undefined => contentLoss ?? notPinged;
