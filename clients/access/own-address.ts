/** Tells a user whose address a zone does not admit how to admit it. */
import { readdirSync, readFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { Client as GrpcClient } from '@grpc/grpc-js';
import type { Connection } from '@temporalio/client';
import { parseDocument } from 'yaml';
import { quote } from 'shlex';
import { cidrContains, parseCidr } from '../../domain/network/cidr.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { isLoopbackAddress } from '../../domain/network/host-port.ts';
import { isPrivateCidr } from '../../domain/zone/spec/fields.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { GET_CALLER_ADDRESS } from '../../domain/users/protocol.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';

/** This computer's public address as a range, as the control plane sees it. Undefined if the control plane cannot tell. */
export async function ownAddressRange(context: ZonewrightContext): Promise<string | undefined> {
  if (context.temporal.awsIdentity !== true) return undefined;
  const address = await askControlPlane(context).catch(() => '');
  const range = `${address}/32`;
  // Through a VPN or a load balancer, the control plane sees another address than a border does.
  return isIPv4(address) && !isLoopbackAddress(address) && !isPrivateCidr(parseCidr(range))
    ? range
    : undefined;
}

async function askControlPlane(context: ZonewrightContext): Promise<string> {
  const connection = (await connectTemporal(context)).connection as Connection;
  const { address, credentials, channelArgs, interceptors } = connection.options;
  // With equal settings, this client shares the connection and so its token.
  const client = new GrpcClient(address, credentials, channelArgs);
  try {
    return await new Promise((resolve, reject) =>
      client.makeUnaryRequest(
        GET_CALLER_ADDRESS,
        () => Buffer.alloc(0),
        String,
        '',
        { interceptors, deadline: Date.now() + 10_000 },
        (error, text = '') => (error ? reject(error) : resolve(text)),
      ),
    );
  } finally {
    client.close();
    await connection.close();
  }
}

export const admitsRange = (sshFrom: readonly string[], range: string): boolean =>
  sshFrom.some((cidr) => cidrContains(parseCidr(cidr), parseCidr(range)));

export const admitCommand = (file: string, range = 'YOUR-ADDRESS/32'): string =>
  `zonewright zone update ${quote(file)} --ssh-from ${range}`;

/** The name of the zone's file in the current folder, or a placeholder. */
export function zoneFileName({ zone, environment }: ZoneSpec): string {
  try {
    const found = readdirSync('.')
      .filter((name) => /\.ya?ml$/.test(name))
      .find((name) => {
        const document = parseDocument(readFileSync(name, 'utf8'));
        return (
          document.get('zone') === zone && document.getIn(['environment', 'domain']) === environment.domain
        );
      });
    return found ?? 'ZONE-FILE';
  } catch {
    return 'ZONE-FILE';
  }
}
