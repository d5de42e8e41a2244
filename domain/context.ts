/** The context file: how a process connects to an environment. Users write it; the sandbox generates its own. */
import { z } from 'zod';
import { accessUsersSchema } from './access.ts';
import { approvalPolicySchema } from './approvals/policy.ts';
import { approvalPolicyIssues } from './approvals/policy-issues.ts';
import { REGION_PATTERN } from './aws/partitions.ts';
import { ALL_WORKER_ROLES } from './aws/worker-roles.ts';
import { payloadEncryptionSchema, requireZoneProxyForEncryption } from './payload-encryption.ts';
import { SECRETS_KMS_KEY_ALIAS } from './store/keys.ts';
import { MAX_ZONES } from './zone/layout/addresses.ts';
import { domainName, patternSchema } from './zone/spec/fields.ts';
import { zoneNumber } from './zone/spec/zone-names.ts';
import { parseArn, BUCKET_NAME } from './aws/identifiers.ts';
import { isLoopbackAddress, splitHostPort } from './network/host-port.ts';

const endpointFrom = (lowestPort: number) =>
  z
    .string()
    .regex(/^(\[[\da-f:]+\]|[\w.-]+):\d+$/i, 'host:port, e.g. "temporal.example.com:7233"')
    .refine((address) => {
      const { port } = splitHostPort(address);
      return Number.isNaN(port) || (port >= lowestPort && port <= 65_535);
    }, `a port from ${lowestPort} to 65535`);
const hostAndPort = endpointFrom(1);
const webUrl = (example: string) =>
  z.url({ protocol: /^https?$/, error: `a URL that begins with http:// or https://, e.g. "${example}"` });
const bucket = patternSchema(
  BUCKET_NAME,
  'an S3 bucket name: 3 to 63 lower-case letters, digits, dots and dashes, without "s3://"',
);
const bucketWithFolder = patternSchema(
  /^(?![^/]*\.\.)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](\/(?!\.\.?(\/|$))[\w.=-]+)*$/,
  'an S3 bucket name: 3 to 63 lower-case letters, digits, dots and dashes, without "s3://". A folder of letters, digits and "._=-" may follow',
);
const file = z.string().min(1, 'path of a PEM file');

const AN_AWS_REGION = 'an AWS region, e.g. "eu-central-1"';

const days = z.number().int().min(1).max(3_650);

const replicaSchema = z
  .strictObject({
    bucket: bucket.meta({ description: 'The name of the replica bucket, without "s3://".' }),
    region: z
      .string()
      .regex(REGION_PATTERN, 'an AWS region, e.g. "eu-west-1"')
      .meta({ description: 'The AWS region of the replica bucket and its KMS key.' }),
    kmsKey: z
      .string()
      .regex(
        /^(alias\/(?!aws\/)[\w/-]+|arn:[\w-]+:kms:[\w-]+:\d{12}:key\/[\w-]+)$/,
        'an alias such as "alias/zonewright-replica", or the ARN of a KMS key',
      )
      .meta({
        description:
          'The KMS key that encrypts the keys and secrets in the copies: an alias such as "alias/zonewright-replica", or a key ARN.',
      }),
    role: z
      .string()
      .regex(/^arn:[\w-]+:iam::\d{12}:role\/\S+$/, 'the ARN of a role')
      .exactOptional()
      .meta({
        description:
          'The ARN of the IAM role to assume for a replica in another account. Default: the replica is in the same account.',
      }),
    objectLock: z
      .strictObject({
        mode: z.enum(['governance', 'compliance']).meta({
          description:
            'With "governance", an administrator can still delete a locked copy. With "compliance", not even the root user can.',
        }),
        days: days.meta({ description: 'The number of days for which each copy is locked.' }),
      })
      .exactOptional()
      .meta({ description: 'Protect the copies with S3 Object Lock. Default: no lock.' }),
    keepDays: days.exactOptional().meta({
      description:
        'The number of days after which the lifecycle rule of the bucket deletes a copy. Default: 14, or "objectLock.days" if that is more.',
    }),
  })
  .superRefine(({ region, kmsKey, objectLock, keepDays }, context) => {
    const expected = (key: string, message: string) =>
      context.addIssue({ code: 'custom', path: [key], message });
    if (kmsKey === SECRETS_KMS_KEY_ALIAS)
      expected(
        'kmsKey',
        'a key of its own, such as "alias/zonewright-replica": this alias is the key of a zone store',
      );
    if ((parseArn(kmsKey).region ?? region) !== region)
      expected('kmsKey', `a key in the replica's region, "${region}"`);
    if (objectLock !== undefined && keepDays !== undefined && keepDays < objectLock.days)
      expected('keepDays', `at least ${objectLock.days}, because a locked copy cannot be deleted`);
  });

/** The settings of the bucket that holds a second copy of each proven backup. */
export type ReplicaSettings = z.output<typeof replicaSchema>;

const hostOf = (address: string): string => splitHostPort(address).host.toLowerCase();

const usersListenerSchema = z.strictObject({
  address: hostAndPort.meta({
    description: 'The host:port at which users reach the proxy. The host is that of "zoneProxy.address".',
  }),
  listen: hostAndPort.meta({
    description: 'The host:port on which the proxy listens for users, such as "0.0.0.0:7235".',
  }),
});

/** The placeholder for a context without a domain. RFC 2606 reserves `.invalid`. */
export const NO_DOMAIN = 'no-domain.invalid';

/** True for a context without a domain. It has no zones, and uses nothing of AWS but an S3-compatible bucket. */
export const isBackupOnlyContext = ({ environment }: Pick<ContextFile, 'environment'>): boolean =>
  environment.domain === NO_DOMAIN;

const contextFields = z.strictObject({
  temporal: z
    .strictObject({
      address: hostAndPort.meta({ description: 'The Temporal frontend, as host:port.' }),
      namespace: z
        .string()
        .regex(/^\S(.*\S)?$/, 'the name of a Temporal namespace')
        .meta({ description: 'The Temporal namespace in which operations run.' }),
      // Any scheme, because "localhost:8233" parses as a URL with the scheme "localhost". `withHttpUiUrl` completes such a value.
      ui: z.url('a URL, e.g. "https://temporal.example.com"').exactOptional().meta({
        description: 'The URL of the Temporal UI, used in links to operations. Default: no links.',
      }),
      tls: z
        .strictObject({
          serverName: z.string().meta({
            description: "The name expected in the server's certificate. Default: the host of the address.",
          }),
          caFile: file.meta({
            description:
              "PEM file of the CA that verifies the server. Default: the public CAs and the system's trust store.",
          }),
          certFile: file.meta({
            description: 'PEM file of the client certificate, for mutual TLS. Default: none.',
          }),
          keyFile: file.meta({
            description: "PEM file of the client certificate's private key. Default: none.",
          }),
        })
        .partial()
        .exactOptional()
        .meta({
          description:
            'Connect with TLS. "{}" trusts the public CAs and the system\'s trust store. Files are read when a connection is opened. Required unless the address is a loopback address or "plaintext" is set.',
        }),
      apiKeyFile: z.string().min(1, 'path of a file with an API key').exactOptional().meta({
        description: 'A file that holds a Temporal Cloud API key. Requires "tls". Default: no API key.',
      }),
      awsIdentity: z.boolean().exactOptional().meta({
        description:
          'Log in with your AWS identity: "address" is the zone proxy\'s listener for users. Requires "tls". "zonewright context login --bucket" writes such a context. Default: false.',
      }),
      plaintext: z.literal(true, { error: 'true or false' }).exactOptional().meta({
        description:
          'Allow connecting to another host without TLS. Use it only on a private network, as in docker-compose.yml. Default: false.',
      }),
      embedded: z.boolean().exactOptional().meta({
        description:
          'Let "zonewright serve" run a Temporal server at "address", which must be a loopback address. Default: false.',
      }),
      fromMachines: hostAndPort.exactOptional().meta({
        description:
          'The host:port at which borders reach Temporal directly, if the context has no "zoneProxy". Prefer the proxy, which confines each border to its zone. Default: "address".',
      }),
    })
    .superRefine(({ address, tls, apiKeyFile, awsIdentity, plaintext }, context) => {
      const expected = (message: string) => context.addIssue({ code: 'custom', path: ['tls'], message });
      if (tls === undefined && apiKeyFile !== undefined)
        expected('TLS settings ("{}" for the defaults): an API key is never sent without TLS');
      else if (tls === undefined && awsIdentity === true)
        expected('TLS settings ("{}" for the defaults): a login token is never sent without TLS');
      else if (tls === undefined && plaintext !== true && !isLoopbackAddress(address))
        expected(
          'TLS settings ("{}" for the defaults): access to Temporal gives full control of the zones. On a private network, "temporal.plaintext: true" allows connecting without TLS',
        );
    })
    .refine(({ awsIdentity, apiKeyFile }) => awsIdentity !== true || apiKeyFile === undefined, {
      path: ['apiKeyFile'],
      error: 'no API key, because "awsIdentity" is set',
    })
    .superRefine(({ embedded, address, tls }, context) => {
      if (embedded !== true) return;
      const expected = (key: string, message: string) =>
        context.addIssue({ code: 'custom', path: [key], message });
      if (!isLoopbackAddress(address))
        expected(
          'address',
          'a loopback address such as "localhost:7233": the embedded Temporal has no authentication',
        );
      if (tls !== undefined)
        expected('tls', 'no TLS settings: the embedded Temporal serves only this machine, without TLS');
    })
    .default({ address: 'localhost:7233', namespace: 'default', embedded: true })
    .meta({
      description:
        'How to connect to Temporal. Default: the embedded Temporal of "zonewright serve", at localhost:7233.',
    }),
  zoneProxy: z
    .strictObject({
      address: hostAndPort.meta({ description: 'The host:port at which borders reach the proxy.' }),
      listen: endpointFrom(0).exactOptional().meta({
        description:
          'The host:port on which the proxy listens. Port 0 picks any free port. Required unless "temporal.awsIdentity" is set.',
      }),
      checkReachability: z.boolean().exactOptional().meta({
        description:
          'Whether "doctor" and the creation of a zone check that "address" can be reached from the internet. Set it to false if only borders can reach the proxy. If it is not set, they only warn, unless the context has "users" or "temporal.awsIdentity".',
      }),
      certFile: file.exactOptional().meta({
        description: `PEM file of the proxy's server certificate. Required unless "temporal.awsIdentity" is set.`,
      }),
      keyFile: file.exactOptional().meta({
        description: `PEM file of the server certificate's private key. Required unless "temporal.awsIdentity" is set.`,
      }),
      caFile: file.exactOptional().meta({
        description:
          "PEM file of the CA with which borders verify the proxy's certificate. Default: the public CAs.",
      }),
      caKeyFile: file.exactOptional().meta({
        description:
          'PEM file of the private key of the proxy\'s own CA. If set, the proxy creates and renews all four files, so it needs no public certificate. Default: you supply "certFile" and "keyFile".',
      }),
      formerNamespaces: z.array(z.string().min(1, 'the name of a Temporal namespace')).exactOptional().meta({
        description:
          'Earlier values of "temporal.namespace", which existing borders and users still send. The proxy replaces them with the present name. Default: none.',
      }),
      users: usersListenerSchema.exactOptional().meta({
        description:
          'A second listener, through which the users in "people" reach Temporal with their AWS identity. Default: none.',
      }),
    })
    .refine(({ address, users }) => users === undefined || hostOf(users.address) === hostOf(address), {
      path: ['users', 'address'],
      error: 'the host of "zoneProxy.address", because both listeners present the same certificate',
    })
    .refine(({ listen, users }) => users === undefined || users.listen !== listen, {
      path: ['users', 'listen'],
      error: 'another port than that of "zoneProxy.listen", such as 7235',
    })
    .refine(({ caFile, caKeyFile }) => caKeyFile === undefined || caFile !== undefined, {
      path: ['caFile'],
      error: 'a path for the certificate of the CA, because "caKeyFile" is set',
    })
    .refine(
      ({ certFile, keyFile, caFile, caKeyFile }) =>
        caKeyFile === undefined || new Set([certFile, keyFile, caFile, caKeyFile]).size === 4,
      { path: ['caKeyFile'], error: 'different files for "certFile", "keyFile", "caFile" and "caKeyFile"' },
    )
    .exactOptional()
    .meta({
      description:
        "The proxy (workers/zone-proxy.ts) through which each zone's Temporal worker reaches Temporal, authenticated by its border's certificate. Default: borders connect directly, so Temporal must trust their certificates.",
    }),
  payloadEncryption: payloadEncryptionSchema.exactOptional(),
  aws: z
    .strictObject({
      region: z
        .string()
        .regex(/^[\w-]+$/, { error: AN_AWS_REGION, abort: true })
        .meta({
          description:
            'The AWS region of the environment, in any partition. With "endpoint", any name that the server expects.',
        }),
      profile: z.string().min(1).exactOptional().meta({
        description: "A profile in the AWS config files. Default: the AWS SDK's default credential chain.",
      }),
      permissionsBoundary: z.string().regex(/^arn:/, 'the ARN of a policy').exactOptional().meta({
        description:
          'The ARN of the permissions boundary to attach to every IAM role that zonewright creates. "zonewright aws policy --host zone" prints the policy. Default: none.',
      }),
      roles: z
        .partialRecord(z.enum(ALL_WORKER_ROLES), z.string().regex(/^arn:/, 'the ARN of a role'))
        .exactOptional()
        .meta({
          description:
            'The ARN of the IAM role that each Temporal worker process assumes, keyed by its name: aws, pki, keeper, zone-proxy, or workflows, which calls AWS only for a payload key in KMS. Default: a worker uses the credentials that it was started with, such as its instance profile.',
        }),
      endpoint: webUrl('https://aws.example.com').exactOptional().meta({
        description:
          "One URL for all AWS services, for use with an S3-compatible store, or an AWS emulator such as the local sandbox. Default: AWS's regional endpoints.",
      }),
      caFile: file.exactOptional().meta({
        description:
          'PEM file of a private CA to trust for AWS or "endpoint", in addition to the public ones. Default: $AWS_CA_BUNDLE, or none.',
      }),
      credentials: z
        .strictObject({
          accessKeyId: z.string().min(1).meta({ description: 'The access key id.' }),
          secretAccessKey: z.string().min(1).meta({ description: 'The secret access key.' }),
        })
        .exactOptional()
        .meta({
          description:
            'Static credentials, meant for the sandbox, whose keys are valid nowhere else. For a real account, use "profile" or an instance profile.',
        }),
    })
    .refine(({ region, endpoint }) => endpoint !== undefined || REGION_PATTERN.test(region), {
      path: ['region'],
      error: AN_AWS_REGION,
    })
    .meta({ description: 'How to connect to AWS.' }),
  store: z
    .strictObject({
      bucket: bucketWithFolder.meta({
        description:
          'The name of the S3 bucket, without "s3://". A context without "environment.domain" can add a folder, as in "acme/etcd".',
      }),
      keepOldVersionsDays: z.int().min(7).max(36_500).exactOptional().meta({
        description:
          'The number of days after which replaced versions of manifests and other rewritten documents are permanently deleted. Backups, keys and records are not affected. Run "zonewright aws setup" after changing it. Default: they are kept forever.',
      }),
      keepRecordsDays: z.int().min(90).max(36_500).exactOptional().meta({
        description:
          'The number of days after which the "aws" worker permanently deletes access records, and the records and plans of ended operations. Default: they are kept forever.',
      }),
      replica: replicaSchema.exactOptional().meta({
        description:
          'A second bucket with its own KMS key, to which each proven backup is copied. "zonewright aws setup --replica" creates both. Default: no copies.',
      }),
    })
    .refine((store) => store.bucket !== store.replica?.bucket, {
      path: ['replica', 'bucket'],
      error: 'a bucket other than "store.bucket"',
    })
    .meta({
      description:
        'The zone store: the S3 bucket that holds zone manifests, certificates, secrets, backups and operation records.',
    }),
  environment: z
    .strictObject({
      name: z.string().min(1).meta({ description: 'The name of the environment, such as "prod".' }),
      domain: domainName.default(NO_DOMAIN).meta({
        description:
          'The DNS domain of the environment. Each zone gets a subdomain, such as "zone03.<domain>". Default: none, so the context can only back up attached clusters.',
      }),
      publicDomain: z.boolean().exactOptional().meta({
        description:
          'With false, "domain" is only a name, which you need not own. The account gets no hosted zone, and each zone file must have "dns.public: false". Default: true.',
      }),
      names: z.array(z.string().min(1)).exactOptional().meta({
        description:
          'DNS names that point at the promoted zone (the one that receives traffic), in addition to "*.<domain>": the domain itself, or names below it. Default: none.',
      }),
      zones: z
        .union([z.enum(['odd', 'even']), z.array(zoneNumber).min(1)], {
          error: `"odd", "even", or a list of whole numbers from 0 to ${MAX_ZONES - 1}`,
        })
        .exactOptional()
        .meta({
          description:
            'The zone numbers that this AWS account hosts, if several accounts share the environment: "odd", "even" or a list. Default: all.',
        }),
    })
    .meta({ description: 'The environment: a group of zones that share a DNS domain.' }),
  people: accessUsersSchema.exactOptional().meta({
    description:
      'The users who can log in to the control plane and get kubectl or SSH access to zones, by name. This key takes effect only in the contexts of the zone proxy and the "pki" Temporal worker. Default: none.',
  }),
  approvals: approvalPolicySchema.exactOptional().meta({
    description:
      'The approval policy: who may start and approve operations. It takes effect only in the contexts of the "workflows" and "pki" Temporal workers and the zone proxy. Default: anyone with direct access to Temporal may, and actors are not verified.',
  }),
  alerts: z
    .strictObject({
      email: z.email('an email address, e.g. "ops@example.com"').meta({
        description:
          'The address that gets alarms, failures and open questions. AWS first sends it a link to confirm.',
      }),
    })
    .exactOptional()
    .meta({
      description:
        'Where the control plane of "zonewright control-plane up" reports trouble. Default: it has no alarms.',
    }),
  sourceImage: z.string().min(3).exactOptional().meta({
    description:
      'The source AMI for image recipes that do not specify one: an AMI id, the name of an image in this account, or owner/name. Default: the official Debian 12 image.',
  }),
  prices: z.string().min(1, 'path of a price list').exactOptional().meta({
    description:
      'The price list file for the cost estimates in plans. Default: the built-in planning/account/prices.yaml.',
  }),
  dns: z
    .strictObject({
      resolvers: z.array(z.ipv4()).min(1).meta({ description: 'IPv4 addresses of recursive DNS resolvers.' }),
    })
    .exactOptional()
    .meta({
      description:
        "The DNS resolvers used to check the NS delegation of the domain, if the system's resolver cannot see the domain. Default: the system's resolver.",
    }),
});

export const contextSchema = contextFields
  .superRefine(requireZoneProxyForEncryption)
  .superRefine(({ temporal, zoneProxy }, context) => {
    if (zoneProxy === undefined || temporal.awsIdentity) return;
    const expected = { listen: 'host:port', certFile: 'path of a PEM file', keyFile: 'path of a PEM file' };
    for (const [key, message] of Object.entries(expected))
      if (!(key in zoneProxy)) context.addIssue({ code: 'custom', path: ['zoneProxy', key], message });
  })
  .refine((context) => context.environment.domain === NO_DOMAIN || !context.store.bucket.includes('/'), {
    path: ['store', 'bucket'],
    error: 'an S3 bucket name without a folder: zones need a bucket of their own',
  })
  .refine(({ environment }) => environment.domain !== NO_DOMAIN || environment.publicDomain === undefined, {
    path: ['environment', 'publicDomain'],
    error:
      '"environment.domain" to be set too: it names the zones even if it is not public, e.g. "prod.internal"',
  })
  .superRefine(({ approvals, people }, context) => {
    if (approvals === undefined || context.issues.length > 0) return;
    for (const issue of approvalPolicyIssues(approvals, people))
      context.addIssue({ code: 'custom', ...issue });
  });

export const temporalSettingsSchema = contextFields.shape.temporal.unwrap();

export type ContextFile = z.output<typeof contextSchema>;

/** The sandbox's home directory, given a process's environment variables and user. Each user has their own. */
export function sandboxHomeFromEnv(
  env: Readonly<Record<string, string | undefined>>,
  uid: number = 0,
): string {
  const state = uid === 0 ? '/var/lib' : env['XDG_STATE_HOME'] || `${env['HOME'] ?? ''}/.local/state`;
  return env['ZONEWRIGHT_SANDBOX_HOME'] ?? `${state}/zonewright/sandbox`;
}

/** The context file that a running sandbox keeps in its home directory, readable by its owner only. */
export const sandboxContextFile = (home: string): string => `${home}/context.json`;
