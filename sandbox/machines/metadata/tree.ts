/** An instance's metadata as a tree of paths. Folders list their entries, and leaves hold content. */
import type { InstanceMetadata, RoleCredentials } from '../model.ts';

export type MetadataLeaf = string | Uint8Array;
/** A node of the metadata tree. A function computes its content on request, or returns undefined for a 404. */
export type MetadataEntry = MetadataLeaf | (() => Promise<MetadataLeaf | undefined>) | MetadataFolder;
export interface MetadataFolder {
  readonly [name: string]: MetadataEntry | undefined;
}

const isFolder = (entry: MetadataEntry): entry is MetadataFolder =>
  typeof entry === 'object' && !(entry instanceof Uint8Array);

/** Returns a leaf's content, or a folder's entries one per line. A trailing slash is ignored. */
export async function resolveMetadataPath(
  root: MetadataFolder,
  path: string,
): Promise<MetadataLeaf | undefined> {
  let entry: MetadataEntry | undefined = root;
  for (const name of path.split('/').filter((part) => part !== '')) {
    // Own properties only, so that names like `constructor` do not resolve.
    entry = entry !== undefined && isFolder(entry) && Object.hasOwn(entry, name) ? entry[name] : undefined;
  }
  if (entry === undefined) return undefined;
  if (isFolder(entry)) return list(entry);
  return typeof entry === 'function' ? entry() : entry;
}

function list(folder: MetadataFolder): string {
  const entries = Object.entries(folder).filter(
    (each): each is [string, MetadataEntry] => each[1] !== undefined,
  );
  return entries.map(([name, entry]) => (isFolder(entry) ? `${name}/` : name)).join('\n');
}

/**
 * The API version that added an entry, if that is later than 2009-04-04.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-instance-metadata.html#instancedata-data-categories
 */
const ADDED_IN: Readonly<Record<string, string>> = {
  mac: '2011-01-01',
  network: '2011-01-01',
  iam: '2012-01-12',
  services: '2014-02-25',
  spot: '2014-11-05',
  'instance-life-cycle': '2019-10-01',
  region: '2020-08-24',
  tags: '2021-03-23',
};

const asOf = (version: string, folder: MetadataFolder): MetadataFolder =>
  Object.fromEntries(
    Object.entries(folder).filter(([name]) => version === 'latest' || (ADDED_IN[name] ?? '') <= version),
  );

/** Builds the instance metadata that is served under an API version. */
export function buildMetadataTree(
  facts: InstanceMetadata,
  credentials: () => Promise<RoleCredentials | undefined>,
  version = 'latest',
): MetadataFolder {
  return {
    dynamic: { 'instance-identity': { document: identityDocument(facts) } },
    'meta-data': metaData(facts, credentials, version),
    'user-data': facts.userData,
  };
}

function metaData(
  facts: InstanceMetadata,
  credentials: () => Promise<RoleCredentials | undefined>,
  version: string,
): MetadataFolder {
  return asOf(version, {
    'ami-id': facts.imageId,
    'ami-launch-index': '0',
    'block-device-mapping': { ami: facts.rootDeviceName.replace('/dev/', ''), root: facts.rootDeviceName },
    hostname: facts.hostname,
    iam: facts.instanceProfile && iam(facts.instanceProfile, credentials),
    'instance-action': 'none',
    'instance-id': facts.instanceId,
    'instance-life-cycle': facts.spot ? 'spot' : 'on-demand',
    'instance-type': facts.instanceType,
    'local-hostname': facts.hostname,
    'local-ipv4': facts.privateIp,
    mac: facts.macAddress,
    network: { interfaces: { macs: { [facts.macAddress]: networkInterface(facts) } } },
    placement: asOf(version, { 'availability-zone': facts.availabilityZone, region: facts.region }),
    'public-ipv4': facts.publicIp,
    'security-groups': facts.securityGroupNames.join('\n'),
    services: { domain: 'amazonaws.com', partition: 'aws' },
    spot: interruptionNotice(facts),
    tags: facts.tagsInMetadata && Object.keys(facts.tags).length > 0 ? { instance: facts.tags } : undefined,
  });
}

function interruptionNotice({ spot }: InstanceMetadata): MetadataFolder | undefined {
  if (spot?.reclaimedAt === undefined) return undefined;
  const time = timestamp(new Date(spot.reclaimedAt));
  return { 'instance-action': JSON.stringify({ action: 'terminate', time }), 'termination-time': time };
}

function networkInterface(facts: InstanceMetadata): MetadataFolder {
  return {
    'device-number': '0',
    'interface-id': facts.interfaceId,
    'ipv4-associations': facts.publicIp === undefined ? undefined : { [facts.publicIp]: facts.privateIp },
    'local-hostname': facts.hostname,
    'local-ipv4s': facts.privateIp,
    mac: facts.macAddress,
    'owner-id': facts.accountId,
    'public-ipv4s': facts.publicIp,
    'security-groups': facts.securityGroupNames.join('\n'),
    'subnet-id': facts.subnetId,
    'subnet-ipv4-cidr-block': facts.subnetCidr,
    'vpc-id': facts.vpcId,
    'vpc-ipv4-cidr-block': facts.vpcCidrs[0],
    'vpc-ipv4-cidr-blocks': facts.vpcCidrs.join('\n'),
  };
}

function iam(
  profile: NonNullable<InstanceMetadata['instanceProfile']>,
  credentials: () => Promise<RoleCredentials | undefined>,
): MetadataFolder {
  return {
    info: () =>
      Promise.resolve(
        document({
          Code: 'Success',
          LastUpdated: timestamp(new Date()),
          InstanceProfileArn: profile.arn,
          InstanceProfileId: profile.id,
        }),
      ),
    'security-credentials': {
      [profile.roleName]: async () => {
        const granted = await credentials();
        return granted ? credentialsDocument(granted) : refusalDocument(profile.roleName);
      },
    },
  };
}

function credentialsDocument(granted: RoleCredentials): string {
  return document({
    Code: 'Success',
    LastUpdated: timestamp(new Date()),
    Type: 'AWS-HMAC',
    AccessKeyId: granted.accessKeyId,
    SecretAccessKey: granted.secretAccessKey,
    Token: granted.token,
    Expiration: timestamp(granted.expiration),
  });
}

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/troubleshoot_iam-ec2.html#troubleshoot_iam-ec2_errors-info-doc */
function refusalDocument(roleName: string): string {
  return document({
    Code: 'AssumeRoleUnauthorizedAccess',
    Message: `EC2 cannot assume the role ${roleName}.`,
    LastUpdated: timestamp(new Date()),
  });
}

function identityDocument(facts: InstanceMetadata): string {
  return document({
    accountId: facts.accountId,
    architecture: process.arch === 'arm64' ? 'arm64' : 'x86_64',
    availabilityZone: facts.availabilityZone,
    imageId: facts.imageId,
    instanceId: facts.instanceId,
    instanceType: facts.instanceType,
    privateIp: facts.privateIp,
    region: facts.region,
    version: '2017-09-30',
  });
}

const document = (content: object): string => JSON.stringify(content, undefined, 2);
/** EC2 writes times without fractions of a second. */
const timestamp = (time: Date): string => time.toISOString().replace(/\.\d+Z$/, 'Z');
