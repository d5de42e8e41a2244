/** HAProxy answers for AWS, Slack and the other hosts with TLS, inside the sandbox's internet, which has no way out. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createProxyCa } from '../../../connections/zone-proxy-ca.ts';
import { NetnsServerProcess } from '../../../sandbox/dns/child.ts';
import { AWS_SERVICE_ADDRESS } from '../../../sandbox/network/model.ts';
import { internetNamespaceName, namespacePath } from '../../../sandbox/network/names.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { AWS_HOSTS, CA_FILE, HOSTS, KEPT_FOLDER, OTHER_HOSTS } from './settings.ts';

const CA_KEY = join(KEPT_FOLDER, 'ca.key');

export function ensureCa() {
  if (existsSync(CA_FILE)) return;
  const { keyPem, certificatePem } = createProxyCa();
  mkdirSync(KEPT_FOLDER, { recursive: true });
  writeFileSync(CA_KEY, keyPem, { mode: 0o600 });
  writeFileSync(CA_FILE, certificatePem);
}

function issueCertificate(file) {
  const names = [...HOSTS, `*.${AWS_HOSTS.s3}`].map((host) => `DNS:${host}`);
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=sandbox'.split(' ');
  const extensions = [`subjectAltName=${names.join()}`, 'basicConstraints=CA:FALSE'].flatMap((one) => [
    '-addext',
    one,
  ]);
  const files = ['-CA', CA_FILE, '-CAkey', CA_KEY, '-out', file, '-keyout', `${file}.key`];
  execFileSync('openssl', [...request, ...extensions, ...files], { stdio: 'pipe' });
}

/** Like AWS, a host refuses a request that was signed for another service. */
const WRONG_SERVICE = Object.entries(AWS_HOSTS).map(
  ([service, host]) =>
    `http-request deny if { hdr_sub(authorization) /${service}/aws4_request } !{ ssl_fc_sni_end ${host} }`,
);

/** @param backends the `host:port` of each stand-in */
export async function serveHosts(scratch, { addresses, awsEndpoint }, { acme, slack, downloads }) {
  const certificate = join(scratch, 'hosts.pem');
  const config = join(scratch, 'hosts.cfg');
  issueCertificate(certificate);
  writeFileSync(
    config,
    `global
  maxconn 2000
defaults
  mode http
  timeout connect 30s
  timeout client 1h
  timeout server 1h
frontend hosts
  bind ${AWS_SERVICE_ADDRESS}:443 ssl crt ${certificate}
  option forwardfor
  http-request set-header x-forwarded-proto https
  use_backend acme if { ssl_fc_sni ${OTHER_HOSTS.acme} }
  use_backend slack if { ssl_fc_sni ${OTHER_HOSTS.slack} }
  use_backend downloads if { ssl_fc_sni ${OTHER_HOSTS.releases} ${OTHER_HOSTS.packages} }
  default_backend aws
backend aws
  # A connection that a fault cuts is cut for the client too.
  errorfile 502 /dev/null
  ${WRONG_SERVICE.join('\n  ')}
  server aws ${new URL(awsEndpoint).host}
backend acme
  http-request replace-path ^/directory$ /dir
  server acme ${acme} ssl verify none
backend slack
  server slack ${slack}
backend downloads
  server downloads ${downloads}
`,
  );
  const server = new NetnsServerProcess({
    name: 'haproxy',
    command: await obtainToolByName('haproxy'),
    args: ['-W', '-f', config],
    namespace: namespacePath(internetNamespaceName(addresses.index)),
    ready: /Loading success/,
  });
  await server.start();
  return { close: () => server.close('SIGTERM') };
}
