/** How HAProxy tells services apart that are reached by name, and what it adds where there are certificates. */
import { ANONYMOUS, guards, type RouterSignIn } from './haproxy-sign-in.ts';
import type { Named } from './values.ts';

/** What a router has beside the services where its zone has HTTPS. */
export interface RouterHttps {
  /** Default 443. */
  readonly port?: number;
  /** File that lists those of certificates with their keys. */
  readonly list: string;
  /** Those that have one. */
  readonly hosts: readonly string[];
  /** Of all certificates, so that a new one makes another text, which is loaded. */
  readonly digest: string;
  /** Of the account that orders them. */
  readonly thumbprint?: string | undefined;
  readonly hstsSeconds: number;
  /** Absent where nobody can sign in. */
  readonly signIn?: RouterSignIn | undefined;
}

/** Services hear of a client what the router knows, and nothing that the client says of itself. */
export const FORWARDED = [
  'http-request del-header X-Forwarded-For',
  'http-request del-header Forwarded',
  ANONYMOUS,
  'http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]',
  'option forwardfor',
];

/**
 * An authority asks for a token that it gave to the account. What it wants to read is that token and the thumbprint of
 * the account's key, so every router can answer for every order, whoever made it: RFC 8555, section 8.3.
 */
const CHALLENGE = String.raw`^/\.well-known/acme-challenge/[A-Za-z0-9_-]+$`;

const bindTls = (bind: string, { port = 443, list, hosts, digest }: RouterHttps): string[] =>
  hosts.length === 0
    ? []
    : [
        `# certificates ${digest}`,
        // Who asks for a name without a certificate is refused rather than shown another's.
        `bind ${bind}:${port} ssl crt-list ${list} strict-sni alpn h2,http/1.1 ssl-min-ver TLSv1.2`,
      ];

/** `*.example.com` is any name right below. */
const isCalled = (host: string): string =>
  host.startsWith('*.') ? `-m reg ^[^.]+${host.slice(1).replaceAll('.', '[.]')}$` : `-m str ${host}`;

const securely = ({ hosts, thumbprint, hstsSeconds }: RouterHttps): string[] => [
  ...(thumbprint === undefined
    ? []
    : [
        `http-request return status 200 content-type text/plain lf-string "%[path,field(4,/)].${thumbprint}" if { path -m reg ${CHALLENGE} }`,
      ]),
  // A name that has no certificate yet goes on in clear.
  ...hosts.map(
    (host) =>
      `http-request redirect prefix https://%[var(txn.host)] code 308 if !{ ssl_fc } { var(txn.host) ${isCalled(host)} }`,
  ),
  ...(hstsSeconds === 0
    ? []
    : [`http-response set-header Strict-Transport-Security max-age=${hstsSeconds} if { ssl_fc }`]),
];

/** By a public name, else by the first label of the host name, whatever the domain, else by the first part of the path. */
export function httpLines(
  services: readonly Named[],
  {
    bind,
    port,
    https,
  }: { readonly bind: string; readonly port: number; readonly https?: RouterHttps | undefined },
): string[] {
  const http = services.filter(([, { scheme }]) => scheme !== 'tcp');
  const unless = '!{ var(txn.service) -m found }';
  const byPublicName = http.flatMap(([name, { names }]) =>
    names.map((host) => `http-request set-var(txn.service) str(${name}) if { var(txn.host) -m str ${host} }`),
  );
  const byLabel = http.map(
    ([name]) =>
      `http-request set-var(txn.service) str(${name}) if ${unless} { var(txn.host) -m beg ${name}. }`,
  );
  // Who is signed in is so at one host name, which is the service's own.
  const open = http.filter(([, { signIn }]) => !signIn);
  const byPath = open.flatMap(([name]) => [
    `http-request set-var(txn.path) str(${name}) if ${unless} { path -m reg ^/${name}(/|$) }`,
    `http-request set-header X-Forwarded-Prefix /${name} if { var(txn.path) -m str ${name} }`,
    `http-request set-path %[path,regsub(^/${name}/*,/)] if { var(txn.path) -m str ${name} }`,
  ]);
  const { rules, backend } = guards(http);
  return [
    `bind ${bind}:${port}`,
    ...(https === undefined ? [] : bindTls(bind, https)),
    'option httplog',
    ...FORWARDED,
    'http-request del-header X-Forwarded-Prefix',
    // `Shop.Example.com.:80` is `shop.example.com`.
    'http-request set-var(txn.host) req.hdr(host),field(1,:),lower,rtrim(.)',
    ...(https === undefined ? [] : securely(https)),
    ...byPublicName,
    ...byLabel,
    ...byPath,
    ...rules,
    `http-request return status 404 content-type text/plain string "no such service" if ${unless} !{ var(txn.path) -m found }`,
    ...backend,
    'use_backend service_%[var(txn.service)] if { var(txn.service) -m found }',
    'use_backend service_%[var(txn.path)] if { var(txn.path) -m found }',
  ];
}
