import { z } from 'zod';
import { rootVolume } from '../volume.ts';
import { instanceOptionFields } from './instance-options.ts';
import { defineResourceKind } from './resource.ts';
import { poolSettingFields } from './instance-pool-settings.ts';

/** A reference to text in the zone store, with its checksum. Used for text too long for histories and manifests. */
const storedText = z.strictObject({ bucket: z.string(), key: z.string(), sha256: z.string().length(64) });
export type StoredText = z.output<typeof storedText>;

/** An EC2 instance. Retries with the same client token must send an identical request, including the user data. */
export const instance = defineResourceKind({
  kind: 'instance',
  noun: 'instance',
  plan: z.strictObject({
    imageId: z.string(),
    instanceType: z.string(),
    ...instanceOptionFields,
    ...poolSettingFields,
    /** The spot type to try last, because EC2 has just reclaimed an instance of it. */
    reclaimedType: z.string().optional(),
    /** In a zone with a pool that scales: the index of a worker node's pool, or -1 once that is removed. EC2 does not get this field. */
    pool: z.number().int().optional(),
    /** The instance whose settings this one copies, instead of the zone's. EC2 does not get this field. */
    settingsOf: z.string().optional(),
    subnetId: z.string(),
    /** The instance's private IP address. Default: EC2 chooses one. */
    privateIp: z.ipv4().optional(),
    /** Assigns a public IP address at launch. Image builders and zones without a NAT gateway use it. */
    publicIp: z.boolean().default(false),
    securityGroupIds: z.array(z.string()).min(1),
    profileName: z.string(),
    /** The user data: inline text of at most 16 KiB, or a reference to the zone store. It never contains a secret. */
    userData: z.union([z.string().max(16_384), storedText]),
    shutdownBehavior: z.enum(['stop', 'terminate']),
    sourceDestCheck: z.boolean().default(true),
    /** Root volume settings. Default: those of the image. */
    root: z.strictObject({ encrypted: z.boolean(), volume: rootVolume.optional() }).optional(),
    /** An existing network interface to use, which outlives the instance. Its subnet, address and groups must match. */
    networkInterfaceId: z.string().optional(),
    /** An existing volume to attach once the instance is running. It outlives the instance. */
    volumeId: z.string().optional(),
    /** The etcd quota in a director's user data. EC2 does not get this field; updates compare it with the zone file. */
    etcdQuotaGib: z.number().optional(),
    /** Legacy field of older manifests: a data volume that is deleted with the instance. */
    data: z.unknown().optional(),
    /** Hop limit of instance metadata responses. 1 blocks access from containers. */
    metadataHopLimit: z.number().int().min(1).max(64).default(1),
  }),
  ref: z.object({
    id: z.string(),
    privateIp: z.string(),
    networkInterfaceId: z.string(),
    availabilityZone: z.string(),
  }),
  identity: 'token',
  actions: [
    'ec2:DescribeInstances',
    'ec2:DescribeInstanceStatus',
    'ec2:DescribeSpotInstanceRequests',
    'ec2:DescribeImages',
    'ec2:RunInstances',
    'ec2:ModifyInstanceAttribute',
    'ec2:TerminateInstances',
    'ec2:GetConsoleOutput',
    'ec2:RebootInstances',
    'ec2:DescribeVolumes',
    'ec2:AttachVolume',
    'iam:PassRole',
    // EC2 creates AWSServiceRoleForEC2Spot at the account's first spot launch.
    'iam:CreateServiceLinkedRole',
    'ec2:CreateTags',
  ],
  readySeconds: 1,
});
