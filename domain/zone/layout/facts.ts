import { z } from 'zod';
import { genesisHostSchema } from '../../hosts.ts';
import { renderedResourcesSchema } from '../kubernetes/initial-resources.ts';
import { ACCOUNT_ID, AMI_ID, BUCKET_NAME } from '../../aws/identifiers.ts';

/** The inputs of a zone's plan that do not come from the zone file. They are looked up once, before planning. */
export const zoneFactsSchema = z.strictObject({
  accountId: z.string().regex(ACCOUNT_ID, 'an AWS account: 12 digits'),
  /** The S3 bucket of the zone store. */
  bucket: z.string().regex(BUCKET_NAME, 'the name of an S3 bucket'),
  storePrefix: z
    .string()
    .regex(/^$|\/$/, 'an empty string, or a prefix that ends with a slash')
    .default(''),
  /** Verified image that all machines boot from. */
  imageId: z.string().regex(AMI_ID, 'the id of an AMI'),
  /** The hosted zone of the environment's domain, if it is in this account. */
  environmentHostedZoneId: z.string().min(1).optional(),
  /** The rendered initial Kubernetes resources. Absent if the spec has none. */
  resources: z.array(renderedResourcesSchema).optional(),
  /** Marks the temporary zone of a recovery drill, which opens no public port and orders no certificate. */
  drill: z.strictObject({ of: z.string().min(1), operation: z.string().min(1).optional() }).optional(),
  /** Marks the temporary zone of a self-test, whose machines terminate themselves at this time. */
  expiresAt: z.iso.datetime().optional(),
  /** The host outside EC2 that is the zone's first director. Deleted from the manifest when that host is removed. */
  genesis: genesisHostSchema.optional(),
  /** The keys that an upgrade or a recovery took from the earlier zone, because the zone file left them out. */
  inherited: z.array(z.string()).optional(),
  /** How the border connects to Temporal. */
  temporal: z.strictObject({
    address: z.string().regex(/^[^\s:/]+:\d{1,5}$/, 'host and port, e.g. "temporal.example.com:7233"'),
    namespace: z.string().min(1),
    /** CA certificate (PEM) for verifying the Temporal server. Default: the public CAs. */
    authority: z.string().min(1).optional(),
  }),
});
export type ZoneFacts = z.output<typeof zoneFactsSchema>;

/** The zone proxy's address and CA, as a border gets them. */
export const proxyEndpointSchema = zoneFactsSchema.shape.temporal.omit({ namespace: true });
export type ProxyEndpoint = z.output<typeof proxyEndpointSchema>;
