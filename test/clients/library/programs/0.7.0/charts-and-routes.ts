/** A pipeline that releases a Helm chart, reads the new fields of results, and encrypts its own payloads. */
import { Client } from '@temporalio/client';
import {
  connect,
  loadPayloadCodec,
  type OperationInputs,
  type OperationResults,
  type Payload,
  type PayloadCodec,
  type ServicesFile,
  type ZoneFile,
} from 'zonewright';

const zone = 'zone03';

export const selfReplace: ZoneFile<'exact'>['selfReplace'] = { window: 'Sat,Sun 02:00-06:00 Europe/Berlin' };

export const services: ServicesFile<'exact'> = {
  web: { router: { reuse_connections: false }, strategy: { synthetic_requests: false } },
};

export const removal: OperationInputs['ApplyServices'] = { zone, remove: 'shop', all: true };

export async function releaseChart(): Promise<string[]> {
  const zonewright = await connect({ context: 'prod' });
  const plan = await zonewright.plan('ApplyServices', {
    zone,
    file: 'oci://registry.example.com/charts/shop',
    release: 'shop',
    version: '1.2.3',
    values: ['values.yaml'],
    set: ['replicaCount=2'],
    setString: ['image.tag=007'],
    setFile: ['motd=motd.txt'],
    reuseValues: true,
    resetValues: false,
    plainHttp: false,
  });
  const operation = await plan.start();
  const outcome = await operation.follow();
  return outcome.state === 'done' ? problemsOf(outcome.result) : [];
}

export function problemsOf({
  checks = [],
  unserved = [],
  warnings = [],
}: OperationResults['ApplyServices' | 'RollingServiceUpdate']): string[] {
  const failed: number = checks.reduce((sum, check) => sum + (check.failed ?? 0), 0);
  const synthetic: number = checks.reduce((sum, check) => sum + (check.synthetic ?? 0), 0);
  const ingresses = unserved
    .filter(({ isRefused, isPartial }) => isRefused || isPartial === true)
    .map(({ ingress, hosts, reasons }) => `${ingress} (${hosts.join()}): ${reasons.join()}`);
  return [`${failed} requests have failed; the border has sent ${synthetic}`, ...ingresses, ...warnings];
}

export const namespacesOf = ({ contents }: OperationResults['ProveBackup']): string[] =>
  contents?.hasTooManyRecent === true ? [] : Object.keys(contents?.byNamespace ?? {});

export async function encryptingClient(): Promise<Client> {
  const codec: PayloadCodec = await loadPayloadCodec({ context: 'prod' });
  const payloads: Payload[] = [{ metadata: {}, data: new Uint8Array() }];
  await codec.decode(await codec.encode(payloads));
  return new Client({ dataConverter: { payloadCodecs: [await loadPayloadCodec()] } });
}
