/** The zone proxy's own certificate and key, and the secrets that it derives from the key. */
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import type { ServerIdentity } from './door.ts';

/** @throws {Error} if the files are not a matching pair, as happens while they are being replaced */
export function readIdentity(files: { readonly certFile: string; readonly keyFile: string }): ServerIdentity {
  const [cert, key] = [readFileSync(files.certFile), readFileSync(files.keyFile)];
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
    throw new Error(`"${files.keyFile}" is not the key of "${files.certFile}"`);
  // Also parses the rest of the chain.
  createSecureContext({ cert, key });
  return { certificate: cert, privateKey: key };
}

/** Time for the other replicas to load a new key, so that they accept tokens that are sealed with it. */
const GRACE_MS = 60_000;

/** Secrets that seal task tokens. Those of earlier keys stay valid, so that running activities can still report. */
export class TokenSecrets {
  #known: readonly { readonly secret: Buffer; readonly useFrom: number }[] = [];

  constructor(identity: ServerIdentity) {
    this.add(identity, -Infinity);
  }

  add({ privateKey }: ServerIdentity, useFrom: number = Date.now() + GRACE_MS): void {
    const secret = createHash('sha256').update('task tokens\n').update(privateKey).digest();
    if (this.#known[0]?.secret.equals(secret) !== true) this.#known = [{ secret, useFrom }, ...this.#known];
  }

  /** The secret for new tokens. The first key's is usable from the start, so there always is one. */
  get current(): Buffer {
    return this.#known.find(({ useFrom }) => useFrom <= Date.now())!.secret;
  }

  get accepted(): readonly Buffer[] {
    return this.#known.map(({ secret }) => secret);
  }
}
