import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text as textOf } from 'node:stream/consumers';
import { machineKeys, type MachineConfig } from '../../domain/machine-config.ts';
import { HOST_SECRET, RELAY } from '../../domain/machines/host-relay.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { openMachineStore, type MachineStore } from './store.ts';

const ANSWER_MS = 15_000;
/** What a host calls its prefix: the border knows which it is. */
export const OWN_KEYS = machineKeys('own');

/** The prefix of any machine: by the role of an instance, or by a border. */
export async function openOwnStore(config: MachineConfig): Promise<MachineStore> {
  if (config.host === undefined) return openMachineStore(config);
  const notOfWorkers = () =>
    Promise.reject(new Error('Cannot do that on a host: expected a director or a border'));
  return {
    keys: OWN_KEYS,
    put: async (key, text) => void (await relayed(config, key, text)),
    get: (key) => relayed(config, key),
    putSealed: notOfWorkers,
    fetch: notOfWorkers,
  };
}

/** @throws {Error} with what each border has said, where none has done it */
async function relayed(
  { host, cluster, domain }: MachineConfig,
  key: string,
  body?: string,
): Promise<string | undefined> {
  const options = {
    method: body === undefined ? 'GET' : 'PUT',
    path: `/${host?.id}/${key}`,
    localAddress: host?.address,
    port: RELAY.port,
    servername: RELAY.name,
    ca: readFileSync(authorityProfile('kubernetes', domain).path),
    headers: { authorization: `Bearer ${readFileSync(HOST_SECRET, 'utf8')}`, connection: 'close' },
  };
  const said: string[] = [];
  for (const border of cluster.borders) {
    try {
      const asked = request({ ...options, host: border, signal: AbortSignal.timeout(ANSWER_MS) }).end(body);
      asked.on('error', () => undefined); // Told by the answer, once there is one.
      const [answer] = (await once(asked, 'response')) as [IncomingMessage];
      const text = await textOf(answer);
      if (answer.statusCode === 200) return text;
      if (answer.statusCode === 404) return undefined;
      said.push(`${border}: ${text}`);
    } catch (error) {
      said.push(`${border}: ${(error as Error).message}`);
    }
  }
  throw new Error(`Cannot reach "${key}" of the zone store: ${said.join('; ')}`);
}
