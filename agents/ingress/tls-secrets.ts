/** Reads the certificates in the Secrets that Ingresses name. */
import { createPrivateKey, hash, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { z } from 'zod';
import { MINUTE } from '../../domain/durations.ts';
import { namespacedName, type Ingress } from '../../domain/ingress/objects.ts';
import { DNS_NAME } from '../../domain/kubernetes-names.ts';
import { ApiServerError, type KubernetesApi } from '../host/kubernetes.ts';
import { ObjectCache } from '../host/object-cache.ts';

export interface CertificateBundle {
  readonly digest: string;
  /** The chain and the key. */
  readonly pem: string;
}
type Content = CertificateBundle | { readonly problem: string };

const MAX_PEM_LENGTH = 64 * 1_024;

/** Writes the parts out again, so that HAProxy gets nothing but what OpenSSL has accepted here. */
function bundleOf(certificates: string, privateKey: string): Content {
  if (certificates.length + privateKey.length > MAX_PEM_LENGTH)
    return { problem: 'it is larger than 64 KiB' };
  try {
    const chain = (
      certificates.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
    ).map((one) => new X509Certificate(one));
    if (chain[0] === undefined) return { problem: '"tls.crt" holds no PEM certificate' };
    const parsedKey = createPrivateKey(privateKey);
    if (!chain[0].checkPrivateKey(parsedKey))
      return { problem: '"tls.key" is not the key of the certificate' };
    const cert = chain.map((one) => one.toString()).join('');
    const key = parsedKey.export({ type: 'pkcs8', format: 'pem' }).toString();
    // Debian's HAProxy refuses weak keys and signatures.
    createSecureContext({ cert, key, ciphers: 'DEFAULT:@SECLEVEL=2' });
    return { pem: cert + key, digest: hash('sha256', cert).slice(0, 32) };
  } catch (error) {
    return { problem: `its certificate or key cannot be loaded (${(error as NodeJS.ErrnoException).code})` };
  }
}

const decoded = z
  .string()
  .nullish()
  .transform((text) => Buffer.from(text ?? '', 'base64').toString());
const secretSchema = z
  .object({
    metadata: z.object({ namespace: z.string(), name: z.string() }),
    data: z.object({ 'tls.crt': decoded, 'tls.key': decoded }).prefault({}),
  })
  .transform(({ metadata, data }): [string, Content] => [
    namespacedName(metadata),
    bundleOf(data['tls.crt'], data['tls.key']),
  ]);

/** How many Secrets of other types one round reads again. */
const MAX_POLLS = 50;

/** Watches only Secrets of the TLS type, so that no other Secret reaches a border unless an Ingress names it. */
export class TlsSecrets {
  readonly cache: ObjectCache<[string, Content]>;
  readonly #api: KubernetesApi;
  readonly #signal: AbortSignal;
  /** The named Secrets that are missing or have another type. */
  readonly #polled = new Map<string, { readonly at: number; readonly content: Content | undefined }>();

  constructor(api: KubernetesApi, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
    this.cache = new ObjectCache(api, {
      what: 'TLS Secrets',
      path: '/api/v1/secrets',
      selectors: { fieldSelector: 'type=kubernetes.io/tls' },
      schema: secretSchema,
    });
  }

  /** By `<namespace>/<name>`. */
  async namedBy(ingresses: readonly Ingress[]): Promise<ReadonlyMap<string, Content>> {
    const found = new Map(this.cache.all());
    const named = ingresses.flatMap(({ metadata: { namespace }, spec }) =>
      spec.tls.flatMap(({ secretName: name = '' }) =>
        DNS_NAME.test(name) ? namespacedName({ namespace, name }) : [],
      ),
    );
    const others = new Set(named.filter((name) => !found.has(name)));
    for (const name of this.#polled.keys()) if (!others.has(name)) this.#polled.delete(name);
    const due = [...this.#polled]
      .filter(([, { at }]) => Date.now() - at > MINUTE)
      .toSorted(([, a], [, b]) => a.at - b.at);
    const unread = [...others].filter((name) => !this.#polled.has(name));
    await Promise.all(
      [...unread, ...due.slice(0, MAX_POLLS).map(([name]) => name)].map((name) => this.#poll(name)),
    );
    for (const [name, { content }] of this.#polled) if (content) found.set(name, content);
    return found;
  }

  async #poll(name: string): Promise<void> {
    const content = await this.#api
      .get(`/api/v1/namespaces/${name.replace('/', '/secrets/')}`, this.#signal)
      .then(
        (secret) => secretSchema.parse(secret)[1],
        (error: unknown) => {
          if (error instanceof ApiServerError && error.status === 404) return undefined;
          return this.#polled.has(name)
            ? this.#polled.get(name)?.content
            : { problem: 'the API server has not returned it' };
        },
      );
    this.#polled.set(name, { at: Date.now(), content });
  }
}
