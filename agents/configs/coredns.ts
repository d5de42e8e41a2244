import { DNS_TTL_SECONDS } from '../../domain/discovery/names.ts';
import { type MachineConfig, readAgentSettings } from '../../domain/machine-config.ts';
import { DNS_FORWARDING_SETTINGS } from '../../domain/machines/names.ts';
import type { DiscoveryAccess } from '../discovery/client.ts';
import type { MachineFile } from '../host/files.ts';
import type { MachineMetadata } from '../host/metadata.ts';
import { discoveryEtcdConnectionSettings } from '../host/settings.ts';
import { VPC_RESOLVER } from './resolvers.ts';

/** The CoreDNS config of a border. */
export function coreDnsConfig(
  config: MachineConfig,
  { privateIp }: Pick<MachineMetadata, 'privateIp'>,
): MachineFile {
  const text = corefile({
    address: privateIp,
    port: 53,
    resolver: VPC_RESOLVER,
    access: discoveryEtcdConnectionSettings(config, 'discovery-names'),
    ...readAgentSettings(config, DNS_FORWARDING_SETTINGS),
  });
  return { path: '/etc/zonewright/names.corefile', text: `# Written by the join.\n${text}` };
}

export interface CorefileOptions {
  readonly address: string;
  readonly port: number;
  /** The upstream resolver for names outside the zone. */
  readonly resolver: string;
  readonly access: DiscoveryAccess;
  readonly allow: readonly string[];
  readonly deny: readonly string[];
}

/** Corefile lines that answer REFUSED. A machine then falls back to its next name server; a pod has no other one. */
const REFUSE = ['template ANY ANY {', '  rcode REFUSED', '}'];

/** Renders a Corefile that serves `zone.local` and forwards the allowed domains. The most specific domain wins. */
export function corefile({ address, port, resolver, access, allow, deny }: CorefileOptions): string {
  const forward = [`forward . ${resolver}`, 'cache 30'];
  const names = [
    'etcd {',
    `  endpoint ${access.endpoints.join(' ')}`,
    `  tls ${access.certFile} ${access.keyFile} ${access.caFile}`,
    '  no_apex_fallback',
    '}',
    `cache ${DNS_TTL_SECONDS}`,
    'loadbalance',
  ];
  const block = (domain: string, lines: readonly string[]): string =>
    `${domain}:${port} {\n${[`bind ${address}`, 'errors', ...lines].map((line) => `  ${line}\n`).join('')}}\n`;
  return [
    block('zone.local', names),
    block('.', allow.length === 0 ? forward : REFUSE),
    ...allow.map((domain) => block(domain, forward)),
    ...deny.map((domain) => block(domain, REFUSE)),
  ].join('\n');
}
