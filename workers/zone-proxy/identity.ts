/** The zone proxy's own certificate and key, and the secrets that it derives from the key. */
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { ensureProxyCertificate, type ProxyCertificateFiles } from '../../connections/zone-proxy-ca.ts';
import type { ServerIdentity } from './door.ts';

/**
 * Reads the proxy's TLS certificate and key. If the proxy has its own CA, it first issues or renews them as needed.
 * Throws if they do not match, as happens while they are being replaced.
 */
export function readServerIdentity(
  files: Pick<ProxyCertificateFiles, 'certFile' | 'keyFile'> & Partial<ProxyCertificateFiles>,
): ServerIdentity {
  const { address, caFile, caKeyFile } = files;
  if (address !== undefined && caFile !== undefined && caKeyFile !== undefined)
    ensureProxyCertificate({ ...files, address, caFile, caKeyFile });
  const cert = readFileSync(files.certFile);
  const key = readFileSync(files.keyFile);
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
    throw new Error(`"${files.keyFile}" is not the key of "${files.certFile}"`);
  // Throws if any certificate in the chain is invalid; the check above reads only the first.
  createSecureContext({ cert, key });
  return { certificate: cert, privateKey: key };
}

/** Delay before a new key signs task tokens, so that the other proxy replicas have loaded it and accept those tokens. */
const GRACE_MS = 60_000;

/** HMAC secrets that sign task tokens. Earlier secrets stay valid, so that running activities can still report results. */
export class TaskTokenSecrets {
  #known: readonly { readonly secret: Buffer; readonly useFrom: number }[] = [];

  constructor(identity: ServerIdentity) {
    this.add(identity, -Infinity);
  }

  add({ privateKey }: ServerIdentity, useFrom: number = Date.now() + GRACE_MS): void {
    const secret = createHash('sha256').update('task tokens\n').update(privateKey).digest();
    if (this.#known[0]?.secret.equals(secret) !== true) this.#known = [{ secret, useFrom }, ...this.#known];
  }

  /** The newest secret that is ready to sign task tokens. There always is one: the first secret is ready at once. */
  get current(): Buffer {
    return this.#known.find(({ useFrom }) => useFrom <= Date.now())!.secret;
  }

  get accepted(): readonly Buffer[] {
    return this.#known.map(({ secret }) => secret);
  }
}
