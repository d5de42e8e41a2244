import { execFile } from 'node:child_process';
import { createHash, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
/** Timeout for one ACME certificate order. It is long enough for a slow CA. */
const ORDER_MS = 180_000;

/** Generates an ACME account key in the format that lego reads. */
export const generateAcmeAccountKey = (): string =>
  generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'sec1', format: 'pem' },
  }).privateKey;

/** The key's RFC 7638 thumbprint. Routers append it to the token when they answer an HTTP-01 challenge. */
export function acmeAccountKeyThumbprint(accountKey: string): string {
  const { crv, kty, x, y } = createPublicKey(accountKey).export({ format: 'jwk' });
  return createHash('sha256').update(JSON.stringify({ crv, kty, x, y })).digest('base64url');
}

export interface CertificateOrder {
  readonly host: string;
  /** The email address of the ACME account. */
  readonly contact: string;
  readonly directory: string;
  /** PEM certificate that verifies the ACME server's own TLS certificate. */
  readonly authority?: string | undefined;
  readonly accountKey: string;
  /** Use DNS-01 through Route 53, with the process's AWS credentials (default: HTTP-01). */
  readonly challenge?: 'dns' | undefined;
  readonly region?: string;
  /** Path of the `lego` binary. */
  readonly program: string;
  readonly signal: AbortSignal;
}

/**
 * Orders a certificate for one host name or for a wildcard such as `*.example.com`. For HTTP-01, the routers must
 * already be answering the account's challenges.
 *
 * @returns a new key, the certificate and its chain, as PEM
 * @throws {Error} with the CA's error message
 */
export async function orderCertificate(order: CertificateOrder): Promise<string> {
  const { host, contact, directory, authority, accountKey, program, signal, region = '' } = order;
  using folder = mkdtempDisposableSync(join(tmpdir(), 'zonewright-order-'));
  try {
    // lego needs only the account key, and looks up the rest of the account.
    const keys = join(folder.path, 'accounts', new URL(directory).host.replace(':', '_'), contact, 'keys');
    mkdirSync(keys, { recursive: true });
    writeFileSync(join(keys, `${contact}.key`), accountKey, { mode: 0o600 });
    const ca = join(folder.path, 'authority.pem');
    if (authority !== undefined) writeFileSync(ca, authority);
    // lego writes the token here, but nothing serves it: routers compute the challenge response themselves.
    const webroot = join(folder.path, 'unused');
    mkdirSync(webroot);
    // Skip lego's propagation check. Route 53 reports when all of its servers have the record.
    const challengeArgs =
      order.challenge === 'dns'
        ? ['--dns', 'route53', '--dns.disable-cp']
        : ['--http', '--http.webroot', webroot];
    const args = [
      '--accept-tos',
      '--server',
      directory,
      '--email',
      contact,
      '--path',
      folder.path,
      ...challengeArgs,
      '--domains',
      host,
      '--pem',
      'run',
    ];
    const env = {
      ...process.env,
      AWS_REGION: region,
      ...(authority === undefined ? {} : { LEGO_CA_CERTIFICATES: ca }),
    };
    await run(program, args, { env, signal, timeout: ORDER_MS });
    return readFileSync(join(folder.path, 'certificates', `${host.replace('*', '_')}.pem`), 'utf8');
  } catch (cause) {
    throw new Error(reasonOf(cause as Failure), { cause });
  }
}

type Failure = Error & { readonly killed?: boolean; readonly stderr?: string };

/** lego's last log message, on one line and without its timestamp. */
function reasonOf({ message, killed, stderr = '' }: Failure): string {
  if (killed) return `no certificate within ${ORDER_MS / 1000} s`;
  const lastMessage = stderr.split(/^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d /m).at(-1) ?? '';
  return (lastMessage.trim() || message).replace(/\s+/g, ' ').slice(0, 1_000);
}
