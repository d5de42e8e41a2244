/** The workloads, annotations and certificates that the tests of Ingresses use. */
import { execFileSync } from 'node:child_process';
import { deployment, object } from '../services/manifest-fixtures.ts';

export const nginx = (settings) => ({
  annotations: Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [`nginx.ingress.kubernetes.io/${name}`, value]),
  ),
});

/** A Deployment and its Service. The pods answer with a description of the request. */
export const mirror = (name, replicas = 1, tag = `mirror-${name}`) => [
  deployment(name, { tag, spec: { replicas } }),
  object('Service', name, {
    spec: { selector: { app: name }, ports: [{ name: 'http', port: 80, targetPort: 'http' }] },
  }),
];

export function selfSigned(host, key = ['ec', '-pkeyopt', 'ec_paramgen_curve:P-256']) {
  const args = [
    'req',
    '-x509',
    '-newkey',
    ...key,
    '-nodes',
    '-keyout',
    '-',
    '-subj',
    `/CN=${host}`,
    '-addext',
    `subjectAltName=DNS:${host}`,
  ];
  const [privateKey, certificate] = execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' }).split(
    /(?=-----BEGIN CERT)/,
  );
  return { privateKey, certificate };
}

export const tlsSecret = (name, { certificate, privateKey }, type = 'kubernetes.io/tls') =>
  object('Secret', name, { type, data: { 'tls.crt': btoa(certificate), 'tls.key': btoa(privateKey) } });

/** The headers that ingress-nginx drops or overwrites, and those that web frameworks trust, in each spelling that CGI merges. */
export const forgedForwardingHeaders = (value) =>
  Object.fromEntries(
    `X-Real-IP X-Forwarded-For X-Forwarded-Host X-Forwarded-Port X-Forwarded-Proto X-Forwarded-Scheme X-Scheme Proxy Forwarded
     X-Original-Forwarded-For X-Original-Forwarded-Host X-Forwarded-Prefix X-Forwarded-Ssl X-Forwarded-Server Client-IP`
      .split(/\s+/)
      .flatMap((name) => [
        name,
        name.replace('-', '_'),
        name.replaceAll('-', '_').toUpperCase(),
        name.replaceAll('-', '.'),
      ])
      .map((name) => [name, value]),
  );
