import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { MachineFacts } from '../../domain/pki/facts.ts';
import {
  NODE_CREDENTIALS_DIR,
  CREDENTIALS_ANNOTATION,
  credentialsFolder,
  certificateProfilesOfService,
  credentialsFolderForUid,
  credentialsAnnotationSchema,
  type CredentialsAnnotation,
} from '../../domain/services/spec/credentials.ts';
import {
  ensureKeysAndListCertsToRequest,
  writeRenewalMetrics,
  uploadSigningRequests,
  readCertificates,
  idsOfCertificatesNotYetIssued,
  type MissingCertificate,
} from '../host/certificates.ts';
import type { MachineFiles } from '../host/files.ts';
import type { NodePods } from '../host/pods.ts';
import type { MachineStore } from '../host/store.ts';
import { PendingCredentialRequests } from './pending-requests.ts';
import { credentialFileOwner } from './owner.ts';
import type { StandbyServices } from './standby.ts';
import { UnusedFolderCleaner } from './unused-folders.ts';
import { collectCredentialRequestsOfPods } from './pod-requests.ts';

export interface CredentialsOptions {
  readonly files: MachineFiles;
  readonly store: MachineStore;
  readonly pods: Pick<NodePods, 'all' | 'hasSynced'>;
  readonly standby?: Pick<StandbyServices, 'all'>;
  /** The zone's domain. */
  readonly domain: string;
  readonly host: Pick<MachineFacts, 'instanceId' | 'role' | 'privateIp'>;
  /** Endpoints of the discovery etcd. */
  readonly endpoints: readonly string[];
}

/**
 * Manages the certificates of the services on this node. Private keys are generated here and are kept on renewal, so a
 * reader always sees a matching pair even though files are replaced one at a time.
 */
export class ServiceCredentials {
  readonly #options: CredentialsOptions;
  /** Certificate requests, by profile id. */
  readonly #requests = new PendingCredentialRequests();
  readonly #unused: UnusedFolderCleaner;

  constructor(options: CredentialsOptions) {
    this.#options = options;
    this.#unused = new UnusedFolderCleaner(options.files, NODE_CREDENTIALS_DIR);
  }

  /** Syncs the certificate files with what this node's pods and standby services need. Returns when to poll for a response. */
  async round(now = Date.now()): Promise<number | undefined> {
    const { files, domain, host, pods, standby } = this.#options;
    const wanted = collectCredentialRequestsOfPods(
      pods.all(),
      CREDENTIALS_ANNOTATION,
      credentialsAnnotationSchema,
      ({ service, credentials }) => credentialsFolder(service, credentials),
    );
    const needed = new Map<string, Omit<CredentialsAnnotation, 'users'>>(wanted);
    for (const { service, credentials: generations } of standby?.all() ?? [])
      for (const credentials of generations)
        needed.set(credentialsFolder(service, credentials), { service, credentials });
    const profiles = [...needed.values()].flatMap(({ service, credentials }) =>
      certificateProfilesOfService(host, service, credentials),
    );
    const missing = await ensureKeysAndListCertsToRequest(files, domain, profiles);
    const pending = missing.length === 0 ? [] : await this.#obtain(missing, now);
    writeRenewalMetrics(files, 'credentials', profiles);
    for (const one of wanted.values()) this.#writeMountedFiles(one);
    if (pods.hasSynced) this.#unused.remove(new Set(needed.keys()), now);
    return this.#requests.nextPollAt(
      pending.map(({ profile }) => profile.id),
      now,
    );
  }

  /** Installs the certificates that have been signed. Sends signing requests for the unsigned ones and returns them. */
  async #obtain(missing: readonly MissingCertificate[], now: number): Promise<readonly MissingCertificate[]> {
    const { files, store, domain } = this.#options;
    const document = await readCertificates(store);
    const unanswered = idsOfCertificatesNotYetIssued(document, missing);
    for (const { profile } of missing.filter(({ profile }) => !unanswered.includes(profile.id))) {
      const authority = authorityProfile(profile.authority, domain).path;
      files.write({ path: authority, text: document?.authorities[profile.authority] ?? '' });
      files.write({ path: `${profile.path}.crt`, text: document?.certificates[profile.id] ?? '' });
      this.#requests.remove(profile.id);
      console.log(`installed certificate ${profile.id} for ${profile.commonName}`);
    }
    const pending = missing.filter(({ profile }) => unanswered.includes(profile.id));
    const due = pending.filter(({ profile }) => this.#requests.isDue(profile.id, now));
    await uploadSigningRequests(store, due);
    for (const { profile } of due) this.#requests.recordSent(profile.id, now);
    return pending;
  }

  /** Writes the files that containers mount, once all certificates are available. */
  #writeMountedFiles({ service, credentials, users }: CredentialsAnnotation): void {
    const { files, domain, host, endpoints } = this.#options;
    const pairs = certificateProfilesOfService(host, service, credentials).map((profile) => ({
      ...profile,
      known: files.read(authorityProfile(profile.authority, domain).path),
      certificate: files.read(`${profile.path}.crt`),
      key: files.read(`${profile.path}.key`),
    }));
    if (pairs.some(({ certificate, known }) => certificate === undefined || known === undefined)) return;
    for (const user of users)
      files.writeTogether(credentialsFolderForUid(credentialsFolder(service, credentials), user), [
        ...credentials
          .filter(({ coordination }) => coordination)
          .map(({ name }) => ({ path: `x509/${name}/endpoints`, text: endpoints.join() })),
        ...pairs.flatMap(({ seenAt, authoritySeenAt, known = '', certificate = '', key = '' }) => [
          { path: authoritySeenAt, text: known },
          {
            path: `${seenAt}/private_key.pem`,
            text: key,
            mode: 0o600,
            owner: credentialFileOwner(files, service, user),
          },
          { path: `${seenAt}/cert.pem`, text: certificate },
        ]),
      ]);
  }
}
