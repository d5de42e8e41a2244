import { execFile } from 'node:child_process';
import { createHash, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);
/** With an authority that lets its clients wait. */
const ORDER_MS = 180_000;

/** Key of an account with a certificate authority, in the form that lego reads. */
export const newAccountKey = (): string =>
  generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'sec1', format: 'pem' },
  }).privateKey;

/** RFC 7638: what a router answers with, beside the token. */
export function thumbprintOf(accountKey: string): string {
  const { crv, kty, x, y } = createPublicKey(accountKey).export({ format: 'jwk' });
  return createHash('sha256').update(JSON.stringify({ crv, kty, x, y })).digest('base64url');
}

export interface Order {
  readonly host: string;
  /** Whom the authority writes to. */
  readonly contact: string;
  readonly directory: string;
  /** Certificate, PEM, by which the authority's own HTTPS is verified. */
  readonly authority?: string | undefined;
  readonly accountKey: string;
  /** By Route 53 instead of HTTP; with the credentials that the process has. */
  readonly challenge?: 'dns' | undefined;
  readonly region?: string;
  /** The program `lego`. */
  readonly program: string;
  readonly signal: AbortSignal;
}

/**
 * Orders a certificate for one name, which routers must answer for by then, or for `*.example.com`.
 *
 * @returns a new key, the certificate and its chain, PEM
 * @throws {Error} with the authority's own words
 */
export async function orderCertificate(order: Order): Promise<string> {
  const { host, contact, directory, authority, accountKey, program, signal, region = '' } = order;
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-order-'));
  try {
    // An account is its key: lego looks the rest up.
    const keys = join(folder, 'accounts', new URL(directory).host.replace(':', '_'), contact, 'keys');
    mkdirSync(keys, { recursive: true });
    writeFileSync(join(keys, `${contact}.key`), accountKey, { mode: 0o600 });
    const ca = join(folder, 'authority.pem');
    if (authority !== undefined) writeFileSync(ca, authority);
    // It puts the token there, where nobody looks: routers know the answer without it.
    const webroot = join(folder, 'unused');
    mkdirSync(webroot);
    // Route 53 says itself when all of its servers have a record.
    const way =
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
      folder,
      ...way,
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
    return readFileSync(join(folder, 'certificates', `${host.replace('*', '_')}.pem`), 'utf8');
  } catch (cause) {
    throw new Error(reasonOf(cause as Failure), { cause });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

type Failure = Error & { readonly killed?: boolean; readonly stderr?: string };

/** The last that lego said, on one line and without its clock. */
function reasonOf({ message, killed, stderr = '' }: Failure): string {
  if (killed) return `no certificate within ${ORDER_MS / 1000} s`;
  const said = stderr.split(/^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d /m).at(-1) ?? '';
  return (said.trim() || message).replace(/\s+/g, ' ').slice(0, 1_000);
}
