import type { MachineConfig } from '../../domain/machine-config.ts';
import type { MachineFile } from '../host/files.ts';

/** The resolver address in every VPC: https://docs.aws.amazon.com/vpc/latest/userguide/AmazonDNS-concepts.html */
export const VPC_RESOLVER = '169.254.169.253';
/** Maximum `nameserver` lines that a resolver uses: https://man7.org/linux/man-pages/man5/resolv.conf.5.html */
const MAX_NAME_SERVERS = 3;

/** The resolv.conf that the kubelet gives pods. It has no search domain, which would add a query per external name. */
export const POD_RESOLV_CONF = '/etc/zonewright/resolv.conf';

/**
 * Renders resolv.conf for the machine and for pods. The borders come first, because they serve `zone.local`. The VPC
 * resolver is the fallback after a one-second timeout, so booting never depends on a border. The result is a regular
 * file, because pods cannot reach systemd-resolved's stub.
 */
export function resolverFiles({ cluster }: Pick<MachineConfig, 'cluster'>): readonly MachineFile[] {
  const servers = [...cluster.borders.slice(0, MAX_NAME_SERVERS - 1), VPC_RESOLVER];
  const text = [
    '# Written by the join.',
    ...servers.map((address) => `nameserver ${address}`),
    'options timeout:1 attempts:2',
    '',
  ].join('\n');
  return [
    { path: POD_RESOLV_CONF, text },
    // systemd-resolved forwards queries under `.local` only for search domains.
    { path: '/etc/resolv.conf', text: `${text}search zone.local\n` },
  ];
}
