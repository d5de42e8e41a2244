/** Decides which annotations the routers can ignore, because they neither restrict nor change a request. */

const CONTROLLER_PREFIX =
  /ingress|nginx|haproxy|traefik|konghq|contour|apisix|ambassador|pomerium|zalando|higress|networking\.gke|ngrok|tailscale|citrix/;

/** Catches the access rules of the controllers that are not listed. */
const RESTRICTING_NAME =
  /(^|[-._])(o?auth[nz2]?|authenticat\w+|authoriz\w+|(allow|white|deny|black)-?list|rewrite|snippets?)($|[-._])/i;

const ANY = /^/;
const OFF = /^(false|off|none)?$/i;
const ALB = /^alb\.ingress\.kubernetes\.io$/;

type Rule = readonly [prefix: RegExp, name: RegExp, value: RegExp];

const rule = (prefix: RegExp, value: RegExp, ...names: string[]): Rule => [
  prefix,
  new RegExp(`^(${names.join('|')})$`),
  value,
];

/** Matches a list such as `a=1,b=2` whose items all begin with one of these. */
const attributes = (...starts: string[]): RegExp => new RegExp(`^((${starts.join('|')})[^,]*(,\\s*|$))*$`);

const HARMLESS: readonly Rule[] = [
  // Buffers, retries, balancing, logs and traces.
  rule(
    ANY,
    ANY,
    'client-body-buffer-size',
    'proxy-(buffer-size|buffering|buffers|buffers-number|busy-buffers-size|http-version|max-temp-file-size|request-buffering)',
    'proxy-next-upstream(-timeout|-tries)?',
    'load-balance|service-upstream|keepalive|max-fails|fail-timeout|server-tokens',
    'enable-(access-log|rewrite-log|opentelemetry|opentracing)',
    'open(telemetry|tracing)-(trust-incoming-span|operation-name)',
    'http2-push-preload|preserve-trailing-slash|ssl-prefer-server-ciphers',
  ),
  // The routers do this anyway.
  rule(
    ANY,
    ANY,
    'websocket-(services|routes)',
    'affinity-(mode|canary-behavior)',
    'session-cookie-(hash|change-on-failure|conditional-samesite-none)',
  ),
  rule(ANY, /^true$/i, 'preserve-host|enable-websocket'),
  // Features that are turned off.
  rule(
    ANY,
    OFF,
    'enable-(cors|global-auth|modsecurity|owasp-core-rules)',
    'canary|from-to-www-redirect|hsts|secure-backends|strip-path|use-regex|use-port-in-redirects',
    '(force-)?ssl-redirect|ssl-passthrough|proxy-ssl-(verify|server-name)',
    'proxy-(redirect-(from|to)|cookie-(domain|path))',
  ),
  rule(ANY, /^(false|off|none)$/i, 'auth-type|auth-tls-(verify-client|pass-certificate-to-upstream)'),
  rule(ANY, /^0?$/, 'limit-(connections|rps|rpm|rate)'),
  rule(ANY, /^$/, '[a-z]+-snippets?|app-root|server-alias|custom-http-errors|upstream-vhost'),
  // The load balancer that a cloud's controller would create, and its certificates.
  rule(ALB, /^internet-facing$/, 'scheme'),
  rule(
    ALB,
    ANY,
    'target-type|target-node-labels|ip-address-type|subnets|tags|load-balancer-name|group\\.(name|order)',
    'healthcheck-[a-z-]+|(un)?healthy-threshold-count|success-codes',
    'certificate-arn|ssl-policy',
  ),
  rule(
    ALB,
    attributes('idle_timeout\\.', 'access_logs\\.', 'deletion_protection\\.', 'routing\\.http2\\.'),
    'load-balancer-attributes',
  ),
  rule(
    ALB,
    attributes('deregistration_delay\\.', 'slow_start\\.', 'load_balancing\\.', 'stickiness\\.enabled=false'),
    'target-group-attributes',
  ),
  rule(/^networking\.gke\.io$/, ANY, 'managed-certificates'),
  rule(/^traefik\./, ANY, 'router\\.tls\\.certresolver'),
];

function split(key: string): readonly [prefix: string, name: string] {
  const [name = '', prefix = ''] = key.split('/').toReversed();
  return [prefix, name];
}

function rulesFor(key: string): Rule[] {
  const [prefix, name] = split(key);
  return HARMLESS.filter((one) => one[0].test(prefix) && one[1].test(name));
}

export const hasHarmlessValues = (key: string): boolean => rulesFor(key).length > 0;

export function canIgnore(key: string, value: string): boolean {
  const [prefix, name] = split(key);
  if (!CONTROLLER_PREFIX.test(prefix) && !RESTRICTING_NAME.test(name)) return true;
  return rulesFor(key).some(([, , harmless]) => harmless.test(value));
}
