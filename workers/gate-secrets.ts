/**
 * Fetches the secrets of metric gates and initial resources for a zone's Temporal worker, bypassing Temporal. The worker
 * writes a public key to its machine's folder in the zone store, and the signer (`renewals.ts`) writes back the values,
 * encrypted for that key.
 */
import { generateKey, createSigningRequest } from '../agents/host/key-pairs.ts';
import { decryptForMachine } from '../agents/host/open-sealed.ts';
import type { MachineStore } from '../agents/host/store.ts';
import { MINUTE } from '../domain/durations.ts';
import { encryptedForMachineSchema } from '../domain/machine-config.ts';
import { REQUEST_ID_FOR_METRIC_GATE_SECRETS } from '../domain/services/state/gate-secrets.ts';
import {
  requestIdForServiceSecrets,
  secretValuesSchema,
  type SecretValues,
} from '../domain/services/spec/secrets.ts';
import { parseStoredJsonText } from '../domain/store/formats.ts';

type Store = Pick<MachineStore, 'keys' | 'get' | 'put'>;

/**
 * Time after which an unanswered request for secrets is repeated. It exceeds the signer's polling interval. The signer
 * can miss a request that is made in the same second as its last answer.
 */
const ASK_AGAIN_MS = 30_000;
/** How long secret values are cached. They are then fetched again, so that a rotated secret takes effect. */
const CACHE_MS = MINUTE;

interface Request {
  /** Private key that decrypts the reply. It stays in memory and is new for each request, so older replies cannot match. */
  readonly key: Promise<string>;
  askedAt: number;
  answeredAt?: number;
}

export class MetricGateSecrets {
  readonly #openStore: () => Promise<Store>;
  readonly #id: string;
  #store: Store | undefined;
  #request: Request | undefined;

  /** @param id which secrets to ask the signer for */
  constructor(openStore: () => Promise<Store>, id: string = REQUEST_ID_FOR_METRIC_GATE_SECRETS) {
    this.#id = id;
    this.#openStore = openStore;
  }

  /** The latest value of a secret; `undefined` until the signer has answered. */
  async read(name: string, now = performance.now()): Promise<string | undefined> {
    const store = (this.#store ??= await this.#openStore());
    if (this.#request === undefined || now - (this.#request.answeredAt ?? now) > CACHE_MS)
      this.#request = { key: generateKey(), askedAt: -Infinity };
    const request = this.#request;
    const key = await request.key;
    const found = (await answerFor(store, this.#id, key)).find((one) => one.name === name);
    if (found !== undefined) {
      request.answeredAt ??= now;
    } else if (now - request.askedAt >= ASK_AGAIN_MS) {
      const purpose = requestIdForServiceSecrets(this.#id);
      await store.put(store.keys.request(purpose), createSigningRequest(key, purpose));
      request.askedAt = now;
    }
    return found?.value;
  }
}

async function answerFor(store: Store, id: string, key: string): Promise<SecretValues> {
  const answer = await store.get(store.keys.secrets(id));
  if (answer === undefined) return [];
  const sealed = parseStoredJsonText(encryptedForMachineSchema, answer, `the sealed secrets "${id}"`);
  try {
    return secretValuesSchema.parse(
      JSON.parse(decryptForMachine(sealed, requestIdForServiceSecrets(id), key)),
    );
  } catch {
    // The stored reply cannot be decrypted with this key, so it belongs to an earlier request.
    return [];
  }
}
