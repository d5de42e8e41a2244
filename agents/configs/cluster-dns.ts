import { stringify } from 'yaml';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { kubeDnsService } from '../../domain/zone/layout/cluster-dns.ts';
import type { MachineFile } from '../host/files.ts';

export const clusterDnsServiceFile = ({ cluster }: MachineConfig): MachineFile => ({
  path: '/etc/kubernetes/bootstrap/dns-service.yaml',
  text: stringify(kubeDnsService(cluster.dnsIp)),
});
