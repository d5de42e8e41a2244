import { z } from 'zod';
import { rootVolume } from '../volume.ts';
import { resource } from './resource.ts';

/** A text of the zone store, and what it must be: too long for histories and manifests. */
const storedText = z.strictObject({ bucket: z.string(), key: z.string(), sha256: z.string().length(64) });
export type StoredText = z.output<typeof storedText>;

/** A machine. The request is byte-identical for its token, user data included. */
export const instance = resource({
  kind: 'instance',
  noun: 'instance',
  plan: z.strictObject({
    imageId: z.string(),
    instanceType: z.string(),
    tenancy: z.literal('dedicated').optional(),
    /** Its user data has the disks of its type mounted; EC2 attaches them unasked. */
    ephemeral: z.literal(true).optional(),
    subnetId: z.string(),
    /** Fixed address; absent: EC2 chooses. */
    privateIp: z.ipv4().optional(),
    /** True to be given a public address at launch (builders). */
    publicIp: z.boolean().default(false),
    securityGroupIds: z.array(z.string()).min(1),
    profileName: z.string(),
    /** Plain text, at most 16 KiB, or where it lies; never holds a secret. */
    userData: z.union([z.string().max(16_384), storedText]),
    shutdownBehavior: z.enum(['stop', 'terminate']),
    sourceDestCheck: z.boolean().default(true),
    /** Absent: as the image has it. */
    root: z.strictObject({ encrypted: z.boolean(), volume: rootVolume.optional() }).optional(),
    /** An interface that is there before it and after it, with this very subnet, address and groups. */
    networkInterfaceId: z.string().optional(),
    /** A volume that is there before it and after it; attached once it runs. */
    volumeId: z.string().optional(),
    /** Of machines that are there already: a volume that goes with them. None is made so any more. */
    data: z.unknown().optional(),
    /** IP hops that metadata answers live for; 1 keeps containers away. */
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
    'ec2:DescribeImages',
    'ec2:RunInstances',
    'ec2:ModifyInstanceAttribute',
    'ec2:TerminateInstances',
    'ec2:GetConsoleOutput',
    'ec2:RebootInstances',
    'ec2:DescribeVolumes',
    'ec2:AttachVolume',
    'iam:PassRole',
    'ec2:CreateTags',
  ],
  readySeconds: 1,
});
