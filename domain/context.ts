/** A context: what a process must know to reach an environment. People write them as files, the sandbox its own. */
import { z } from 'zod';
import { peopleSchema } from './access.ts';
import { deprecatedTemporalKeys } from './deprecated-keys.ts';
import { REGION } from './aws/partitions.ts';
import { WORKER_ROLES } from './aws/worker-roles.ts';
import { ZONES } from './zone/layout/addresses.ts';
import { domainName, text } from './zone/spec/fields.ts';
import { zoneNumber } from './zone/spec/zone-names.ts';

const endpointFrom = (lowestPort: number) =>
  z
    .string()
    .regex(/^(\[[\da-f:]+\]|[\w.-]+):\d+$/i, 'host:port, e.g. "temporal.example.com:7233"')
    .refine((address) => {
      const port = Number(/:(\d+)$/.exec(address)?.[1] ?? lowestPort);
      return port >= lowestPort && port <= 65_535;
    }, `a port from ${lowestPort} to 65535`);
const hostAndPort = endpointFrom(1);
const webUrl = (example: string) =>
  z.url({ protocol: /^https?$/, error: `a URL that begins with http:// or https://, e.g. "${example}"` });
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html
const bucket = text(
  /^(?!.*\.\.)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/,
  'an S3 bucket name: 3 to 63 lower-case letters, digits, dots and dashes, without "s3://"',
);
/** Of this computer. */
const OWN = /^(127\.[\d.]+|localhost|\[::1\]):/;
const file = z.string().min(1, 'path of a PEM file');

export const contextSchema = z.strictObject({
  temporal: z
    .strictObject({
      address: hostAndPort,
      namespace: z.string().regex(/^\S(.*\S)?$/, 'the name of a Temporal namespace'),
      ui: webUrl('https://temporal.example.com').exactOptional().meta({
        description: 'The Temporal UI, for links to operations; absent where people cannot reach one.',
      }),
      tls: z
        .strictObject({ serverName: z.string(), caFile: file, certFile: file, keyFile: file })
        .partial()
        .exactOptional()
        .meta({
          description:
            'Files are read when the connection is made; "{}" means TLS with the authorities that everybody knows, and the system\'s.',
        }),
      apiKeyFile: z.string().min(1, 'path of a file with an API key').exactOptional().meta({
        description: 'The key by which Temporal Cloud knows whoever uses this context; it wants "tls", too.',
      }),
      plaintext: z.literal(true, { error: 'true or false' }).exactOptional().meta({
        description:
          "Without TLS, also to another computer: for networks that are nobody else's, as in docker-compose.yml.",
      }),
      ...deprecatedTemporalKeys(hostAndPort),
    })
    .superRefine(({ address, tls, apiKeyFile, plaintext }, context) => {
      const expected = (message: string) => context.addIssue({ code: 'custom', path: ['tls'], message });
      if (tls === undefined && apiKeyFile !== undefined)
        expected('"{}" at least: a key is sent to nobody in clear');
      else if (tls === undefined && plaintext !== true && !OWN.test(address))
        expected(
          '"{}" at least: whoever reaches Temporal can do anything. On a private network, "temporal.plaintext: true" allows it without TLS',
        );
    }),
  zoneProxy: z
    .strictObject({
      address: hostAndPort.meta({ description: 'The proxy as borders of zones reach it.' }),
      listen: endpointFrom(0).meta({ description: 'Where "node workers/zone-proxy.ts" listens.' }),
      certFile: file,
      keyFile: file,
      caFile: file.exactOptional().meta({
        description:
          'What borders know its certificate by; absent where the authorities that everybody knows do.',
      }),
    })
    .exactOptional()
    .meta({
      description:
        'Where the workers of zones reach Temporal, each with the certificate of its border. Without it they dial Temporal itself, which must know those.',
    }),
  aws: z.strictObject({
    region: z.string().regex(REGION, 'an AWS region, e.g. "eu-central-1"'),
    profile: z.string().min(1).exactOptional(),
    permissionsBoundary: z
      .string()
      .regex(/^arn:/, 'the ARN of a policy')
      .exactOptional()
      .meta({ description: 'What roles of machines may at most: see "zonewright aws policy --host zone".' }),
    roles: z
      .partialRecord(z.enum(WORKER_ROLES), z.string().regex(/^arn:/, 'the ARN of a role'))
      .exactOptional()
      .meta({
        description:
          'Roles that workers take on, by host, where their computers have none of their own that may do the work.',
      }),
    endpoint: webUrl('https://aws.example.com').exactOptional(),
    credentials: z
      .strictObject({ accessKeyId: z.string().min(1), secretAccessKey: z.string().min(1) })
      .exactOptional()
      .meta({
        description:
          "For the sandbox, whose keys open nothing else; other contexts name a profile or rely on the machine's role.",
      }),
  }),
  store: z.strictObject({ bucket }),
  environment: z.strictObject({
    name: z.string().min(1),
    domain: domainName,
    names: z.array(z.string().min(1)).exactOptional().meta({
      description:
        'Names that lead to the promoted zone beside "*.<domain>": the domain itself, or names below it.',
    }),
    zones: z
      .union([z.enum(['odd', 'even']), z.array(zoneNumber).min(1)], {
        error: `"odd", "even", or a list of whole numbers from 0 to ${ZONES - 1}`,
      })
      .exactOptional()
      .meta({
        description:
          'Indices of the zones that this account hosts, where several accounts share an environment. All without it.',
      }),
  }),
  people: peopleSchema.exactOptional().meta({
    description:
      'Who may enter zones, by name: nobody else. The worker that signs goes by its own context, whatever others say.',
  }),
  sourceImage: z.string().min(3).exactOptional().meta({
    description: 'The AMI of recipes that name none: its id, the name of one of this account, or owner/name.',
  }),
  prices: z.string().min(1, 'path of a price list').exactOptional().meta({
    description: 'The price list that costs in plans are reckoned with, instead of clients/prices.yaml.',
  }),
  dns: z
    .strictObject({ resolvers: z.array(z.ipv4()).min(1) })
    .exactOptional()
    .meta({
      description: "Name servers to ask about delegation, where the computer's own resolver cannot see them.",
    }),
});

export type ContextFile = z.output<typeof contextSchema>;

/** Folder of the sandbox that a process with this environment talks about. */
export const sandboxHomeIn = (env: Readonly<Record<string, string | undefined>>): string =>
  env['ZONEWRIGHT_SANDBOX_HOME'] ?? '/var/lib/zonewright/sandbox';

/** The context that a sandbox leaves in its home while it is up, readable by its owner only. */
export const sandboxContextFile = (home: string): string => `${home}/context.json`;
