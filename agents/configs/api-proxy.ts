import type { MachineConfig } from '../../domain/machine-config.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { MachineFile } from '../host/files.ts';

/**
 * Renders the config of the machine's local HAProxy, which balances TCP connections over the API servers at all
 * addresses reserved for directors, in use or not. A director is in rotation while its `/readyz` passes over TLS. A dead
 * one is detected after one check interval and two connect timeouts (at most 4.5 s), and its connections are closed so
 * that clients reconnect. A slow one has five seconds to respond. If none is ready, for example because the only
 * director is overloaded, traffic goes to any director that accepts connections; clients verify its certificate.
 */
export function apiProxyConfig({ cluster, domain }: MachineConfig): MachineFile {
  // Each health check sends an SNI name that only the certificate of the director at that address contains.
  const ready = cluster.directors.map(
    (address, slot) => `${serverLine(address, slot)} check-sni director-${slot}.zone.local`,
  );
  const text = `# Written by the join.
global
  log stdout format raw daemon notice
  maxconn 2000
  # An unused address gets connections until its first check has failed.
  max-spread-checks 10ms

defaults
  mode tcp
  log global
  retries 3
  option redispatch 1
  timeout connect 1s
  timeout check 5s
  # Watches are silent for long; their clients ping.
  timeout client 1h
  timeout server 1h

frontend api
  bind 127.0.0.1:6443
  use_backend busy if { nbsrv(ready) eq 0 }
  default_backend ready

backend ready
  balance leastconn
  option httpchk
  http-check send meth GET uri /readyz ver HTTP/1.1 hdr Host director.zone.local
  http-check expect status 200
  default-server inter 2s fastinter 500ms downinter 1s fall 2 rise 1 on-marked-down shutdown-sessions
  default-server check check-ssl verify required ca-file ${authorityProfile('kubernetes', domain).path}
${ready.join('\n')}

backend busy
  balance leastconn
  default-server check inter 2s fastinter 500ms downinter 1s fall 2 rise 1 on-marked-down shutdown-sessions
${cluster.directors.map(serverLine).join('\n')}
`;
  return { path: '/etc/zonewright/api-proxy.cfg', text };
}

const serverLine = (address: string, slot: number): string => `  server director-${slot} ${address}:6443`;
