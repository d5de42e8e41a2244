import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { MachineFacts } from '../../domain/pki/facts.ts';
import {
  CREDENTIALS,
  CREDENTIALS_ANNOTATION,
  credentialsFolder,
  serviceProfiles,
  userFolder,
  wantedSchema,
  type WantedCredentials,
} from '../../domain/services/spec/credentials.ts';
import {
  ensureKeys,
  noteEnds,
  putRequests,
  readCertificates,
  stillMissing,
  type Missing,
} from '../host/certificates.ts';
import type { MachineFiles } from '../host/files.ts';
import type { NodePods } from '../host/pods.ts';
import type { MachineStore } from '../host/store.ts';
import { Asked } from './asked.ts';
import { ownerOf } from './owner.ts';
import { Unused } from './unused.ts';
import { wantedOf } from './wanted.ts';

export interface CredentialsOptions {
  readonly files: MachineFiles;
  readonly store: MachineStore;
  readonly pods: Pick<NodePods, 'all' | 'isKnown'>;
  /** Domain of the zone. */
  readonly domain: string;
  readonly host: Pick<MachineFacts, 'instanceId' | 'role' | 'privateIp'>;
  /** Where members of the discovery etcd answer. */
  readonly endpoints: readonly string[];
}

/**
 * Credentials of the services that run on this node. Keys are made here and stay, also when certificates are renewed: each
 * file is replaced by itself, and whoever reads at that moment still reads a pair.
 */
export class ServiceCredentials {
  readonly #options: CredentialsOptions;
  /** By the ids of profiles. */
  readonly #asked = new Asked();
  readonly #unused: Unused;

  constructor(options: CredentialsOptions) {
    this.#options = options;
    this.#unused = new Unused(options.files, CREDENTIALS);
  }

  /** Brings the files to what the pods of this node need; returns when to look again, if soon. */
  async round(now = Date.now()): Promise<number | undefined> {
    const { files, domain, host, pods } = this.#options;
    const wanted = wantedOf(pods.all(), CREDENTIALS_ANNOTATION, wantedSchema, ({ service, credentials }) =>
      credentialsFolder(service, credentials),
    );
    const all = [...wanted.values()];
    const profiles = all.flatMap(({ service, credentials }) => serviceProfiles(host, service, credentials));
    const missing = await ensureKeys(files, domain, profiles);
    const left = missing.length === 0 ? [] : await this.#obtain(missing, now);
    noteEnds(files, 'credentials', profiles);
    for (const one of all) this.#give(one);
    if (pods.isKnown) this.#unused.remove(new Set(wanted.keys()), now);
    return this.#asked.nextLook(
      left.map(({ profile }) => profile.id),
      now,
    );
  }

  /** Installs what was signed and asks for the rest; returns that. */
  async #obtain(missing: readonly Missing[], now: number): Promise<readonly Missing[]> {
    const { files, store, domain } = this.#options;
    const document = await readCertificates(store);
    const unanswered = stillMissing(document, missing);
    for (const { profile } of missing.filter(({ profile }) => !unanswered.includes(profile.id))) {
      const authority = authorityProfile(profile.authority, domain).path;
      files.write({ path: authority, text: document?.authorities[profile.authority] ?? '' });
      files.write({ path: `${profile.path}.crt`, text: document?.certificates[profile.id] ?? '' });
      this.#asked.forget(profile.id);
      console.log(`${profile.commonName} has a certificate: ${profile.id}`);
    }
    const left = missing.filter(({ profile }) => unanswered.includes(profile.id));
    const due = left.filter(({ profile }) => this.#asked.isDue(profile.id, now));
    await putRequests(store, due);
    for (const { profile } of due) this.#asked.note(profile.id, now);
    return left;
  }

  /** Shows containers what there is, once all of it is. */
  #give({ service, credentials, users }: WantedCredentials): void {
    const { files, domain, host, endpoints } = this.#options;
    const pairs = serviceProfiles(host, service, credentials).map((profile) => ({
      ...profile,
      known: files.read(authorityProfile(profile.authority, domain).path),
      certificate: files.read(`${profile.path}.crt`),
      key: files.read(`${profile.path}.key`),
    }));
    if (pairs.some(({ certificate, known }) => certificate === undefined || known === undefined)) return;
    for (const user of users)
      files.writeTogether(userFolder(credentialsFolder(service, credentials), user), [
        ...credentials
          .filter(({ coordination }) => coordination)
          .map(({ name }) => ({ path: `x509/${name}/endpoints`, text: endpoints.join() })),
        ...pairs.flatMap(({ seenAt, authoritySeenAt, known = '', certificate = '', key = '' }) => [
          { path: authoritySeenAt, text: known },
          { path: `${seenAt}/private_key.pem`, text: key, mode: 0o600, owner: ownerOf(files, service, user) },
          { path: `${seenAt}/cert.pem`, text: certificate },
        ]),
      ]);
  }
}
