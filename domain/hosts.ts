/**
 * Hosts: machines outside EC2, in a network connected to the VPC. They join by a script with a one-time token, as worker
 * nodes or as the first director of a new zone (the genesis host).
 */
import { z } from 'zod';
import { privateCidrSchema, httpProxySchema, patternSchema } from './zone/spec/fields.ts';

export const externalHostsSectionSchema = z
  .strictObject({
    cidr: privateCidrSchema(8, 32, '192.168.10.0/24').meta({
      description:
        'Private CIDR block of the non-EC2 machines. The security groups admit traffic from it as they do from worker nodes.',
    }),
    proxy: httpProxySchema.optional().meta({
      description:
        'HTTP proxy that the non-EC2 machines use to download packages and container images. Default: none.',
    }),
    packages: z
      .array(patternSchema(/^[a-z0-9][a-z0-9+.-]+$/, 'the name of a Debian package'))
      .max(100)
      .default([])
      .meta({ description: 'Debian packages to install in addition to those of the recipe. Default: none.' }),
  })
  .optional()
  .meta({
    description:
      'Lets machines outside EC2 join as worker nodes with "zonewright node join-script", or become the first director with "zonewright zone genesis-script". Default: off.',
  });

/** The format of an external host's id, used in place of an instance id. No EC2 instance id has 16 hex digits. */
export const EXTERNAL_HOST_ID_FORMAT = { prefix: 'i-ffff', digits: 12 };
export const isExternalHostId = (id = ''): boolean =>
  new RegExp(`^${EXTERNAL_HOST_ID_FORMAT.prefix}[0-9a-f]{${EXTERNAL_HOST_ID_FORMAT.digits}}$`).test(id);

/** Placeholders for the instance type and availability zone of a host. */
export const EXTERNAL_HOST_PLACEHOLDERS = { instanceType: 'host', availabilityZone: 'outside' } as const;

export const externalHostSchema = z.strictObject({
  id: z.string().refine(isExternalHostId, { error: 'the id of a non-EC2 host' }),
  address: z.ipv4('an IPv4 address'),
  /** The route target through which the VPC reaches the host and its pods. */
  via: patternSchema(
    /^(tgw|vgw|eni)-[0-9a-f]+$/,
    'the id of a transit gateway, a virtual private gateway or a network interface',
  ),
  /** The SHA-256 of the one-time join token. Only the join script contains the token itself. */
  tokenSha256: z.string().length(64),
  expiresAt: z.iso.datetime(),
});
export type ExternalHost = z.output<typeof externalHostSchema>;

/** A host that becomes a new zone's first director. It has no `via`, because the VPC does not exist when it is planned. */
export const genesisHostSchema = externalHostSchema.omit({ via: true });
export type GenesisHost = z.output<typeof genesisHostSchema>;

/** The genesis host takes the number after the three EC2 directors, so that their addresses stay free for them. */
export const GENESIS_DIRECTOR = { name: 'director-3', slot: 3 } as const;

/** The stored record that allows an external host to join. `prefix` is the part of the zone store that it can access. */
export const externalHostInvitationSchema = genesisHostSchema.extend({ prefix: z.string() });

/** Zone store keys of a host. `claim` holds the hash of the secret that the host registered with its token. */
export function externalHostStoreKeys(zone: string, id: string) {
  const folder = `zones/${zone}/hosts/${id}/`;
  return { folder, invitation: `${folder}invitation`, claim: `${folder}claim` };
}
