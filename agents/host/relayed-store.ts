import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text as textOf } from 'node:stream/consumers';
import { zoneStoreKeysOfMachine, type MachineConfig } from '../../domain/machine-config.ts';
import { HOST_SECRET_PATH, HOST_RELAY_ADDRESS } from '../../domain/machines/host-relay.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { openMachineStore, type MachineStore } from './store.ts';

const TIMEOUT_MS = 15_000;
/** Zone store keys of a non-EC2 host, under a placeholder prefix that the border's relay maps to the real one. */
export const RELAYED_STORE_KEYS = zoneStoreKeysOfMachine('own');

/** Opens this machine's prefix of the zone store: directly on EC2, and through a border's relay on other hosts. */
export async function openStoreDirectOrViaRelay(config: MachineConfig): Promise<MachineStore> {
  if (config.host === undefined) return openMachineStore(config);
  const unsupported = () =>
    Promise.reject(
      new Error(
        'Cannot make this zone store request from a non-EC2 host: the relay on the borders does not support it',
      ),
    );
  return {
    keys: RELAYED_STORE_KEYS,
    put: async (key, text) => void (await sendToRelay(config, key, text)),
    get: (key) => sendToRelay(config, key),
    putSealed: unsupported,
    fetch: unsupported,
  };
}

/** Tries each border in turn. @throws {Error} with every border's error, if all of them fail */
async function sendToRelay(
  { host, cluster, domain }: MachineConfig,
  key: string,
  body?: string,
): Promise<string | undefined> {
  const options = {
    method: body === undefined ? 'GET' : 'PUT',
    path: `/${host?.id}/${key}`,
    localAddress: host?.address,
    port: HOST_RELAY_ADDRESS.port,
    servername: HOST_RELAY_ADDRESS.name,
    ca: readFileSync(authorityProfile('kubernetes', domain).path),
    headers: { authorization: `Bearer ${readFileSync(HOST_SECRET_PATH, 'utf8')}`, connection: 'close' },
  };
  const errors: string[] = [];
  for (const border of cluster.borders) {
    try {
      const call = request({ ...options, host: border, signal: AbortSignal.timeout(TIMEOUT_MS) }).end(body);
      call.on('error', () => undefined); // Later errors surface when the response is read.
      const [response] = (await once(call, 'response')) as [IncomingMessage];
      const text = await textOf(response);
      if (response.statusCode === 200) return text;
      if (response.statusCode === 404) return undefined;
      errors.push(`${border}: ${text}`);
    } catch (error) {
      errors.push(`${border}: ${(error as Error).message}`);
    }
  }
  throw new Error(`Cannot access "${key}" in the zone store: ${errors.join('; ')}`);
}
