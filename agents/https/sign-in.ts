import { hkdfSync } from 'node:crypto';
import { DAY, HOUR, MINUTE } from '../../domain/durations.ts';
import { SIGN_IN_SECRET_ID, SIGN_IN_FILES, type SignInFiles } from '../../domain/machines/sign-in.ts';
import { ReconcileTrigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import type { MachineFiles } from '../host/files.ts';
import type { SealedSecrets } from '../host/sealed-secrets.ts';

export interface SignInSecretsOptions {
  readonly files: MachineFiles;
  readonly sealed: Pick<SealedSecrets, 'ask' | 'read'>;
  /** Reads the ACME account key, a secret that only the zone's borders share. Undefined until it exists. */
  readonly accountKey: () => Promise<string | undefined>;
  /** The owner and paths of the secret files (default: those used on a border). */
  readonly place?: Pick<SignInFiles, 'user' | 'clientSecret' | 'cookieSecret'>;
}

const INTERVAL_MS = MINUTE;
const POLL_MS = 5_000;
/** The first retry delay. Retries back off, because each request gets all of the machine's certificates re-signed. */
const MIN_RETRY_MS = 10_000;

/** Keeps the sign-in secrets current until aborted. */
export async function runSignInSecretsSync(
  options: SignInSecretsOptions,
  signal: AbortSignal,
): Promise<void> {
  const secrets = new SignInSecrets(options);
  const round = () =>
    secrets.round().catch((error: unknown) => {
      console.error(`cannot update the sign-in secrets: ${(error as Error).message}`);
      return undefined;
    });
  await runReconcileLoop({ trigger: new ReconcileTrigger(), signal, everyMs: INTERVAL_MS }, round).catch(
    (error: unknown) => {
      if (!signal.aborted) throw error;
    },
  );
}

/** Writes the OIDC client secret and the cookie secret, readable only by oauth2-proxy. */
export class SignInSecrets {
  readonly #options: SignInSecretsOptions;
  #requestedAt = 0;
  #retryMs = MIN_RETRY_MS;

  constructor(options: SignInSecretsOptions) {
    this.#options = options;
  }

  /** Writes the secrets that are available. If one is still missing, returns when to run again. */
  async round(now = Date.now()): Promise<number | undefined> {
    const { files, sealed, accountKey, place = SIGN_IN_FILES } = this.#options;
    const [secret] = await sealed.read(SIGN_IN_SECRET_ID);
    const account = await accountKey();
    const file = { mode: 0o400, owner: place.user };
    if (secret !== undefined) files.write({ ...file, path: place.clientSecret, text: secret.value });
    if (account !== undefined)
      files.write({ ...file, path: place.cookieSecret, text: cookieSecretOf(account) });
    if (now - this.#requestedAt >= this.#retryMs) {
      await sealed.ask(SIGN_IN_SECRET_ID);
      this.#requestedAt = now;
      // Request the secret again daily, because an operator may have changed it.
      this.#retryMs = secret === undefined ? Math.min(2 * this.#retryMs, HOUR) : DAY;
    }
    return secret === undefined || account === undefined ? now + POLL_MS : undefined;
  }
}

/** Derives the cookie secret from the shared ACME account key, so that a session cookie is valid on every border. */
const cookieSecretOf = (accountKey: string): string =>
  Buffer.from(hkdfSync('sha256', accountKey, '', 'cookies of who is signed in', 32)).toString('base64url');
