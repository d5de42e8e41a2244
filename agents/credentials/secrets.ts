import { credentialsFolderForUid } from '../../domain/services/spec/credentials.ts';
import {
  NODE_SECRETS_DIR,
  SECRETS_ANNOTATION,
  secretsFolder,
  requestIdForServiceSecrets,
  secretsAnnotationSchema,
  type SecretsAnnotation,
} from '../../domain/services/spec/secrets.ts';
import type { StandbyService } from '../../domain/services/state/standby.ts';
import type { MachineFiles } from '../host/files.ts';
import type { NodePods } from '../host/pods.ts';
import { SealedSecrets } from '../host/sealed-secrets.ts';
import type { MachineStore } from '../host/store.ts';
import { PendingCredentialRequests } from './pending-requests.ts';
import { credentialFileOwner } from './owner.ts';
import type { StandbyServices } from './standby.ts';
import { UnusedFolderCleaner } from './unused-folders.ts';
import { collectCredentialRequestsOfPods } from './pod-requests.ts';

export interface SecretsOptions {
  readonly files: MachineFiles;
  readonly store: MachineStore;
  readonly pods: Pick<NodePods, 'all' | 'hasSynced'>;
  readonly standby?: Pick<StandbyServices, 'all'>;
}

/** Manages the secrets of this node's services. Decrypted secrets stay in memory, so a reboot decrypts them again. */
export class ServiceSecrets {
  readonly #options: SecretsOptions;
  readonly #sealed: SealedSecrets;
  readonly #requests = new PendingCredentialRequests();
  /** Tracked apart from the pods' requests, so that their backoff never delays a pod. */
  readonly #standbyRequests = new PendingCredentialRequests();
  /** The entries of the current standby list whose secrets are in the sealed response. */
  readonly #delivered = new WeakSet<StandbyService>();
  readonly #unused: UnusedFolderCleaner;

  constructor(options: SecretsOptions) {
    this.#options = options;
    this.#sealed = new SealedSecrets(options.files, options.store);
    this.#unused = new UnusedFolderCleaner(options.files, NODE_SECRETS_DIR);
  }

  /** Syncs the secret files with what this node's pods need. Returns when to poll again if a request is pending. */
  async round(now = Date.now()): Promise<number | undefined> {
    const { files, pods } = this.#options;
    const wanted = collectCredentialRequestsOfPods(
      pods.all(),
      SECRETS_ANNOTATION,
      secretsAnnotationSchema,
      ({ service, secrets }) => secretsFolder(service, secrets),
    );
    const missing = [...wanted].filter(([folder, { users }]) =>
      users.some((user) => files.list(credentialsFolderForUid(folder, user)).length === 0),
    );
    const pending = new Set<string>();
    for (const [folder, one] of missing)
      if (!(await this.#writeMountedFiles(folder, one))) pending.add(one.service);
    for (const service of pending) await this.#request(this.#requests, service, now);
    if (pods.hasSynced) this.#unused.remove(new Set(wanted.keys()), now);
    const next = this.#requests.nextPollAt([...pending].map(requestIdForServiceSecrets), now);
    const nextForStandby = await this.#requestForStandby(now);
    return next ?? nextForStandby;
  }

  /** Has the secrets of standby services sealed for this node. They are written to files only when a pod arrives. */
  async #requestForStandby(now: number): Promise<number | undefined> {
    const pending: string[] = [];
    for (const one of this.#options.standby?.all() ?? []) {
      if (one.secrets.length === 0 || this.#delivered.has(one)) continue;
      const id = requestIdForServiceSecrets(one.service);
      const values = await this.#sealed.read(one.service);
      const isDelivered = one.secrets.every(({ name, version }) =>
        values.some((value) => value.name === name && value.version === (version ?? value.version)),
      );
      if (isDelivered) {
        this.#delivered.add(one);
        this.#standbyRequests.remove(id);
        console.log(`the secrets of ${one.service} are on standby`);
      } else {
        await this.#request(this.#standbyRequests, one.service, now);
        pending.push(id);
      }
    }
    return this.#standbyRequests.nextPollAt(pending, now);
  }

  /** Writes the files that containers mount. Returns false, and writes nothing, until all secrets are available. */
  async #writeMountedFiles(folder: string, { service, secrets, users }: SecretsAnnotation): Promise<boolean> {
    const { files } = this.#options;
    const values = await this.#sealed.read(service);
    const found = secrets.map(({ name, version, mode }) => {
      const value = values.find((one) => one.name === name && one.version === version)?.value;
      return { path: name, text: value, mode: parseInt(mode, 8) };
    });
    const all = found.flatMap(({ text, ...file }) => (text === undefined ? [] : [{ ...file, text }]));
    if (all.length < secrets.length) return false;
    for (const user of users)
      files.writeTogether(
        credentialsFolderForUid(folder, user),
        all.map((file) => ({ ...file, owner: credentialFileOwner(files, service, user) })),
      );
    this.#requests.remove(requestIdForServiceSecrets(service));
    console.log(
      `installed secrets for ${service}: ${secrets.map(({ name, version }) => `${name} ${version}`).join(', ')}`,
    );
    return true;
  }

  async #request(requests: PendingCredentialRequests, service: string, now: number): Promise<void> {
    const id = requestIdForServiceSecrets(service);
    if (!requests.isDue(id, now)) return;
    await this.#sealed.ask(service);
    requests.recordSent(id, now);
  }
}
