/** Runs a recursive resolver that uses only the sandbox's root server. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Route53 } from '../aws/route53/service.ts';
import type { HostedZone } from '../aws/route53/store.ts';
import { internetLinkAddresses } from '../network/names.ts';
import { ROOT_NAME_SERVER_ADDRESS } from '../network/model.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';
import { NetnsServerProcess } from './child.ts';

const HINTS = `. 60 IN NS a.root.sandbox-dns.\na.root.sandbox-dns. 60 IN A ${ROOT_NAME_SERVER_ADDRESS}\n`;

/** With these, new delegations take effect almost immediately. */
const SHORT_CACHE = [
  'qname-minimisation: no',
  'harden-below-nxdomain: no',
  'aggressive-nsec: no',
  'cache-max-ttl: 2',
  'cache-max-negative-ttl: 1',
  'infra-host-ttl: 2',
];

export interface ResolverOptions {
  readonly folder: string;
  readonly namespace: string;
  readonly unbound: string;
  readonly addresses: readonly string[];
  /** The source of private hosted zones. */
  readonly route53?: Route53;
  /** Lines of Unbound's configuration. Default: those that shorten its cache times. */
  readonly settings?: readonly string[] | undefined;
}

export async function startResolver(options: ResolverOptions): Promise<NetnsServerProcess> {
  const { folder, namespace, unbound, route53 } = options;
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'root.hints'), HINTS);
  let views = '';
  const write = () => writeAtomically(join(folder, 'unbound.conf'), configuration(options) + views);
  write();
  const server = new NetnsServerProcess({
    name: 'unbound',
    command: unbound,
    namespace,
    args: ['-d', '-p', '-c', join(folder, 'unbound.conf')],
    ready: /start of service/,
  });
  await server.start();
  route53?.onChange(() => {
    const next = viewsOf([...route53.store.zones.values()]);
    if (next === views) return;
    views = next;
    write();
    server.signal('SIGHUP');
  });
  return server;
}

/** One unbound view per VPC, holding its private hosted zones. All weighted records are returned, in any order. */
function viewsOf(zones: readonly HostedZone[]): string {
  const views = [...Map.groupBy(zones, ({ vpc }) => vpc?.id)].flatMap(([vpcId, own]) => {
    if (vpcId === undefined) return [];
    const records = own.flatMap((zone) => zone.records).filter(({ type }) => type !== 'NS');
    return [
      `server:\n  access-control: ${internetLinkAddresses(vpcId).router}/32 allow`,
      `  access-control-view: ${internetLinkAddresses(vpcId).router}/32 ${vpcId}`,
      `view:\n  name: ${vpcId}\n  view-first: yes`,
      ...own.map(({ name }) => `  local-zone: "${name}" static`),
      ...records.flatMap(({ name, ttl, type, values }) =>
        values.map((value) => `  local-data: '${name} ${ttl} IN ${type} ${value}'`),
      ),
    ];
  });
  return views.map((line) => `${line}\n`).join('');
}

function configuration({ folder, addresses, settings = SHORT_CACHE }: ResolverOptions): string {
  return `server:
  ${[...addresses.map((address) => `interface: ${address}`), ...settings].join('\n  ')}
  access-control: 0.0.0.0/0 allow
  do-ip6: no
  do-daemonize: no
  chroot: ""
  username: ""
  pidfile: ""
  directory: "${folder}"
  use-syslog: no
  logfile: ""
  verbosity: 1
  num-threads: 1
  module-config: "iterator"
  root-hints: "${folder}/root.hints"
  # unbound answers these itself unless told otherwise (RFC 6761).
  local-zone: "test." nodefault
  local-zone: "198.in-addr.arpa." nodefault
  unblock-lan-zones: yes
  msg-cache-size: 1m
  rrset-cache-size: 1m
remote-control:
  control-enable: no
`;
}
