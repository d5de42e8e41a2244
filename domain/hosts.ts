/** Workers that are not EC2's: in a network that is connected to the VPC, joined by a script with a token that works once. */
import { z } from 'zod';
import { privateRange, proxy, text } from './zone/spec/fields.ts';

export const hostsSchema = z
  .strictObject({
    cidr: privateRange(8, 32, '192.168.10.0/24').meta({
      description: 'Their addresses: it is let in wherever workers are.',
    }),
    proxy: proxy.optional().meta({ description: 'By which they get packages and images of containers.' }),
    packages: z
      .array(text(/^[a-z0-9][a-z0-9+.-]+$/, 'the name of a Debian package'))
      .max(100)
      .default([])
      .meta({ description: 'Beside those of the recipe.' }),
  })
  .optional()
  .meta({ description: 'Lets hosts that are not EC2 join as workers: "zonewright node join-script".' });

/** It stands wherever the id of an instance does, and none of those has sixteen digits. */
export const HOST_ID = { prefix: 'i-ffff', digits: 12 };
export const isHost = (id = ''): boolean =>
  new RegExp(`^${HOST_ID.prefix}[0-9a-f]{${HOST_ID.digits}}$`).test(id);

/** What stands for them where an instance has a type and an availability zone. */
export const OUTSIDE = { instanceType: 'host', availabilityZone: 'outside' } as const;

export const hostSchema = z.strictObject({
  id: z.string().refine(isHost, { error: 'the id of a host' }),
  address: z.ipv4('an IPv4 address'),
  /** By which the VPC reaches it, and its pods. */
  via: text(
    /^(tgw|vgw|eni)-[0-9a-f]+$/,
    'the id of a transit gateway, a virtual private gateway or a network interface',
  ),
  /** The token itself is in the script only. */
  tokenSha256: z.string().length(64),
  expiresAt: z.iso.datetime(),
});
export type Host = z.output<typeof hostSchema>;

/** As the zone store has it, with the prefix that borders open to the host. */
export const invitationSchema = hostSchema.omit({ via: true }).extend({ prefix: z.string() });

/** @returns where its invitation lies, and the hash of the secret for which it has given its token */
export function hostKeys(zone: string, id: string) {
  const folder = `zones/${zone}/hosts/${id}/`;
  return { folder, invitation: `${folder}invitation`, claim: `${folder}claim` };
}
