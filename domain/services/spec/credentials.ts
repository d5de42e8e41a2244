/** Credentials of services: by which a service knows others and is known to them, on each node that it runs on. */
import { z } from 'zod';
import { serviceUser } from '../../discovery/access.ts';
import { SERVICE_NAME } from '../../discovery/keys.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { CertificateProfile } from '../../machines/certificates.ts';
import { SERVICES_AUTHORITY } from '../../pki/authorities.ts';
import { nodeName, type MachineFacts } from '../../pki/facts.ts';
import { text } from '../../zone/spec/fields.ts';
import { UNIT_USER } from '../kubernetes/unit.ts';

const keyUsage = z.enum(['client', 'server', 'both']);

/** A name below the zone's, as files may ask for: `api`, `*.api`. Earlier versions recorded any text, and made nothing of it. */
export const EXTRA_NAME =
  /^(?=.{1,200}$)(\*\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

export const credential = z.strictObject({
  name: text(
    /^[a-z0-9]([a-z0-9._-]{0,61}[a-z0-9])?$/,
    'a name for this pair, usually that of the service',
  ).meta({ description: 'Containers find them in /etc/credentials/x509/<name>.' }),
  enable_client: z.boolean().default(true),
  client_cert_mode: keyUsage.default('client'),
  enable_server: z.boolean().default(true),
  server_cert_mode: keyUsage.default('server'),
  extra_san: z
    .array(z.string().min(1).meta({ pattern: EXTRA_NAME.source }))
    .default([])
    .meta({ description: 'Further names that the server is called by; "zone.local" is added to each.' }),
  coordination: z.literal(true).optional().meta({
    description: "Instead of these: a client of the zone's etcd, for locks, elections and small data.",
  }),
});
export type Credential = z.output<typeof credential>;

/** Where a machine keeps those of its services. */
export const CREDENTIALS = '/var/lib/zonewright/credentials';
/** Where containers see them. */
export const CREDENTIALS_TARGET = '/etc/credentials';

const digestOf = (credentials: readonly Credential[]): string =>
  sha256Hex(canonicalJson(credentials)).slice(0, 12);

/** Of a service on its machine. Instances of another version may have others, and so another folder. */
export const credentialsFolder = (service: string, credentials: readonly Credential[]): string =>
  `${CREDENTIALS}/${service}/${digestOf(credentials)}`;

/** What the containers of one user see: keys are read by their owner only. */
export const userFolder = (folder: string, user: number): string => `${folder}/user-${user}`;

/** Annotation of instances, by which the agent of their node knows what to ask for. */
export const CREDENTIALS_ANNOTATION = 'zonewright.dev/credentials';
export const wantedSchema = z.object({
  service: z.string().regex(SERVICE_NAME),
  credentials: z.array(credential).min(1),
  /** Users that containers run as, or the one that stands for a unit's. */
  users: z.array(z.number().int().min(UNIT_USER)),
});
export type WantedCredentials = z.output<typeof wantedSchema>;

export interface ServiceProfile extends CertificateProfile {
  /** Folder of the pair where containers see it: `x509/web/server`. */
  readonly seenAt: string;
  /** File of the authority by which others are known. */
  readonly authoritySeenAt: string;
}

type Host = Pick<MachineFacts, 'instanceId' | 'role' | 'privateIp'>;

/** Certificates of a service on one machine. What they say is decided here, for who asks and for who signs alike. */
export const serviceProfiles = (
  host: Host,
  service: string,
  credentials: readonly Credential[],
): readonly ServiceProfile[] =>
  credentials.flatMap((one) =>
    sidesOf(one).map((side): ServiceProfile => {
      const mode = one.coordination ? 'client' : one[`${side}_cert_mode`];
      const usages = mode === 'both' ? (['client', 'server'] as const) : [mode];
      const isServer = usages.includes('server');
      return {
        id: `${service}.${digestOf(credentials)}.${side}.${one.name}`,
        authority: one.coordination ? 'discovery' : SERVICES_AUTHORITY,
        // The short name of the host: X.509 has room for 64 letters.
        commonName: one.coordination ? serviceUser(service).name : `${service}@${host.instanceId}`,
        dnsNames: isServer ? serverNames(host, service, one) : [],
        ipAddresses: isServer ? [host.privateIp, '127.0.0.1'] : [],
        usages,
        lifetimeDays: 365,
        path: `${credentialsFolder(service, credentials)}/pairs/${one.name}/${side}`,
        owner: 'root',
        seenAt: `x509/${one.name}/${side}`,
        authoritySeenAt: one.coordination ? `x509/${one.name}/ca.pem` : 'x509/ca.pem',
      };
    }),
  );

/** Of which pairs a credential is made. */
export const sidesOf = (one: Credential): readonly ('client' | 'server')[] =>
  one.coordination ? ['client'] : (['client', 'server'] as const).filter((side) => one[`enable_${side}`]);

const serverNames = (host: Host, service: string, { extra_san: more }: Credential): string[] => [
  ...new Set([
    // `7.web.zone.local` is one of its instances: who watches them asks each.
    ...[service, `*.${service}`, ...more.filter((name) => EXTRA_NAME.test(name))].map(
      (name) => `${name}.zone.local`,
    ),
    host.instanceId,
    nodeName(host),
    'localhost',
  ]),
];

/** `web (client, server)` */
export const credentialText = (one: Credential): string =>
  `${one.name} (${one.coordination ? 'coordination' : sidesOf(one).join(', ')})`;
