/** Encrypts the Secrets that are stored in a zone's etcd. Only their names leave the border. */
import { Context } from '@temporalio/activity';
import type { Etcd3 } from 'etcd3';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { chunksOf } from '../../domain/pagination.ts';
import { withEtcdVoters, type EtcdAccess } from '../cloud/etcd/client.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  httpStatusOfKubernetesError,
  kubernetesErrorReason,
  undefinedIf404,
} from '../cloud/kubernetes/errors.ts';
import { asActivity } from '../runtime/failures.ts';

const SECRETS_PREFIX = '/registry/secrets/';
/** The first key after all keys that start with the prefix. */
const SECRETS_END = '/registry/secrets0';
/** Secrets per read from etcd. Each can have 1.5 MiB, and a response is limited to 64 MiB. */
const PAGE_SIZE = 40;
const CONCURRENT_WRITES = 8;
/** An activity starts no further page after this long. */
const BATCH_MS = 20_000;
const PROBE = { namespace: 'kube-system', name: 'zonewright-encryption-check' } as const;

export interface RewrittenSecrets {
  readonly rewritten: number;
  /** Where to continue, as `namespace/name`. Absent after the last Secret. */
  readonly next?: string;
}

interface RequiredKey {
  /** The name of the key that Secrets must be encrypted with. Default: any key. */
  readonly key?: string | undefined;
}

export const secretMutations = (kubernetes: KubernetesAccess, etcd: EtcdAccess, batchMs = BATCH_MS) => ({
  /** Waits until a Secret that is written through one director's API server is stored encrypted. */
  'secrets.probe': asActivity(
    'check that the API server encrypts Secrets',
    async ({ address, key }: RequiredKey & { readonly address: string }) => {
      const server = new URL(kubernetes.server);
      server.hostname = address;
      const { core } = connectKubernetes(
        { ...kubernetes, server: server.origin },
        Context.current().cancellationSignal,
      );
      await undefinedIf404(core.deleteNamespacedSecret(PROBE));
      await core.createNamespacedSecret({ namespace: PROBE.namespace, body: { metadata: PROBE } });
      const stored = await withEtcdVoters(etcd, (client) =>
        readStored(client, `${PROBE.namespace}/${PROBE.name}`),
      );
      await undefinedIf404(core.deleteNamespacedSecret(PROBE));
      if (stored === null || !isEncrypted(stored, key))
        throw new NotYet(`waiting for the API server at ${address} to load its encryption key`, 3_000);
    },
  ),

  /** Rewrites the Secrets that etcd holds unencrypted or under another key, starting at `from`, and checks each in etcd afterwards. */
  'secrets.rewrite': asActivity(
    'encrypt the stored Secrets',
    async ({ from = '', key }: RequiredKey & { readonly from?: string }): Promise<RewrittenSecrets> => {
      const deadline = Date.now() + batchMs;
      let rewritten = 0;
      for (let start = from; ;) {
        const { plain, next } = await withEtcdVoters(etcd, (client) => readPage(client, start, key));
        if (plain.length > 0) await rewriteSecrets(kubernetes, etcd, plain, key);
        rewritten += plain.length;
        if (next === undefined) return { rewritten };
        if (Date.now() >= deadline) return { rewritten, next };
        start = next;
      }
    },
  ),
});

function isEncrypted(value: Buffer, keyName: string | undefined): boolean {
  const prefix = Buffer.from(keyName === undefined ? 'k8s:enc:' : `k8s:enc:secretbox:v1:${keyName}:`);
  return value.subarray(0, prefix.length).equals(prefix);
}

const readStored = (client: Etcd3, secret: string): Promise<Buffer | null> =>
  client.get(SECRETS_PREFIX + secret).buffer();

/** Returns the unencrypted Secrets of one page, and the first Secret of the next page, each as `namespace/name`. */
async function readPage(
  client: Etcd3,
  from: string,
  keyName: string | undefined,
): Promise<{ plain: string[]; next: string | undefined }> {
  const { kvs } = await client.kv.range({
    key: Buffer.from(SECRETS_PREFIX + from),
    range_end: Buffer.from(SECRETS_END),
    limit: PAGE_SIZE + 1,
  });
  const secrets = kvs.map(({ key, value }) => ({ name: key.toString().slice(SECRETS_PREFIX.length), value }));
  return {
    plain: secrets
      .slice(0, PAGE_SIZE)
      .flatMap(({ name, value }) => (isEncrypted(value, keyName) ? [] : [name])),
    next: secrets[PAGE_SIZE]?.name,
  };
}

/** @throws {ZonewrightError} `GateFailed` if a Secret is still unencrypted afterwards */
async function rewriteSecrets(
  kubernetes: KubernetesAccess,
  etcd: EtcdAccess,
  secrets: readonly string[],
  keyName: string | undefined,
): Promise<void> {
  const { core } = connectKubernetes(kubernetes, Context.current().cancellationSignal);
  const refusals = new Map<string, string>();
  // The API server stores an unchanged object again if it was not stored with the first provider.
  const rewrite = async (secret: string): Promise<void> => {
    const [namespace = '', name = ''] = secret.split('/');
    await core.patchNamespacedSecret({ namespace, name, body: {} }).catch((error: unknown) => {
      if (![400, 403, 404, 422].includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
      refusals.set(secret, kubernetesErrorReason(error));
    });
  };
  for (const batch of chunksOf(secrets, CONCURRENT_WRITES)) await Promise.all(batch.map(rewrite));
  await withEtcdVoters(etcd, async (client) => {
    for (const secret of secrets) {
      const stored = await readStored(client, secret);
      if (stored === null || isEncrypted(stored, keyName)) continue;
      const why = refusals.get(secret) ?? 'an API server stored it unencrypted again';
      throw new ZonewrightError('GateFailed', `Cannot encrypt Secret "${secret}": ${why}`);
    }
  });
}
