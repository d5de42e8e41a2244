import { hasAgentSettings, type MachineConfig, readAgentSettings } from '../../domain/machine-config.ts';
import {
  SIGN_IN_FILES,
  SIGN_IN_SETTINGS,
  type SignInFiles,
  type SignInSettings,
} from '../../domain/machines/sign-in.ts';
import { SESSION_COOKIE } from '../../domain/discovery/haproxy-sign-in.ts';
import type { MachineFile } from '../host/files.ts';

/** The config files of oauth2-proxy, which signs users in. Empty if the zone has no sign-in. */
export function oauth2ProxyConfigFiles(config: MachineConfig): readonly MachineFile[] {
  if (!hasAgentSettings(config, SIGN_IN_SETTINGS)) return [];
  const settings = readAgentSettings(config, SIGN_IN_SETTINGS);
  const { config: path, authority } = SIGN_IN_FILES;
  return [
    { path, text: `# Written by the join.\n${signInConfig(settings, SIGN_IN_FILES)}` },
    ...(settings.authority === undefined ? [] : [{ path: authority, text: settings.authority }]),
  ];
}

/**
 * Renders oauth2-proxy's config. The router is responsible for the forwarding headers: oauth2-proxy trusts none of them
 * and passes on what the router has set.
 */
export function signInConfig(
  { issuer, clientId, emailDomains, authority }: SignInSettings,
  place: SignInFiles,
): string {
  const lines: Readonly<Record<string, string | boolean | readonly string[]>> = {
    http_address: `unix://${place.proxy},mode=0660`,
    upstreams: [`unix://${place.router}`],
    // oauth2-proxy's WebSocket proxy does not support Unix sockets, and its regular proxy handles WebSockets too.
    proxy_websockets: false,
    // Matches the router's response timeout and its connection handling toward services.
    upstream_timeout: '1h',
    disable_keep_alives: true,
    provider: 'oidc',
    oidc_issuer_url: issuer,
    client_id: clientId,
    client_secret_file: place.clientSecret,
    code_challenge_method: 'S256',
    insecure_oidc_skip_nonce: false,
    ...(authority === undefined ? {} : { provider_ca_files: [place.authority] }),
    email_domains: emailDomains,
    skip_provider_button: true,
    // A host-only cookie: other services and subdomains can neither receive nor set it.
    cookie_name: SESSION_COOKIE,
    cookie_secret_file: place.cookieSecret,
    cookie_samesite: 'lax',
    cookie_expire: '12h',
    session_cookie_minimal: true,
    pass_basic_auth: false,
    // The default paths, /ping and /ready, would hide the same paths of the proxied service.
    ping_path: '/oauth2/ping',
    ready_path: '/oauth2/ready',
    // The router already logs requests.
    request_logging: false,
  };
  return Object.entries(lines)
    .map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`)
    .join('');
}
