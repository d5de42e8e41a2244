import type { Lease } from 'etcd3';
import {
  nextCertificateOrderTime,
  publicHostNames,
  readPublicCertificates,
  certificateOrderRetryTime,
  type PublicDomains,
} from '../../domain/discovery/https.ts';
import {
  HTTPS_PREFIX,
  ACME_ACCOUNT_KEY,
  CERTIFICATE_STATUS_PREFIX,
  CERTIFICATE_ORDER_LOCK_KEY,
  ROUTER_REPORTS_PREFIX,
  SERVICES_PREFIX,
} from '../../domain/discovery/keys.ts';
import { readServices } from '../../domain/discovery/layout.ts';
import {
  routerReportSchema,
  type EtcdEntry,
  type PublicCertificate,
  type PublicCertificates as States,
} from '../../domain/discovery/values.ts';
import type { EtcdSession } from '../discovery/session.ts';
import { readEtcdPrefixSnapshot } from '../discovery/snapshot.ts';
import type { InstalledCertificates } from './installed.ts';
import { findHostNameToRetryAfterDnsChange } from './dns-checks.ts';
import { wasCertificateRecentlyIssued, markCertificateRecentlyIssued } from './new-certificates.ts';
import { generateAcmeAccountKey, acmeAccountKeyThumbprint } from './lego.ts';
import {
  ACME_ACCOUNT_KEY_OBJECT,
  parseCertificateBundle,
  isFreshCertificate,
  isFromOtherDirectory,
  withAcmeDirectory,
  certificateStatusOf,
  certificateObjectName,
} from './pem.ts';
import { BorderLock } from '../discovery/lock.ts';
import { IngressTableReader } from '../discovery/ingress-reader.ts';
import { ingressHostsWithoutCertificate } from '../../domain/discovery/ingress-table.ts';

export interface PublicCertificatesOptions extends PublicDomains {
  readonly instanceId: string;
  readonly installed: InstalledCertificates;
  readonly servesIngresses?: boolean;
  /** The zone store folder that all borders share. */
  readonly store: {
    readonly get: (name: string) => Promise<string | undefined>;
    readonly put: (name: string, text: string) => Promise<void>;
  };
  /** The ACME directory that `order` uses. Certificates from another one are replaced. */
  readonly directory?: string;
  /** Orders a key, certificate and chain for one host. @throws {Error} with the CA's error message */
  readonly order: (host: string, accountKey: string, signal: AbortSignal) => Promise<string>;
  /** Whether a host name resolves to this zone's borders. */
  readonly pointsHere: (host: string) => Promise<boolean>;
  /** Returns the current time in epoch milliseconds (default: `Date.now`). */
  readonly now?: () => number;
}

const ROUTER_POLL_MS = 250;

/**
 * Manages the certificates of the zone's public host names. Every border installs all of them. The border that holds
 * the lock orders them, one certificate per host, so that a problem with one host does not block the others.
 */
export class PublicCertificates {
  readonly #options: PublicCertificatesOptions;
  readonly #session: EtcdSession;
  readonly #lock: BorderLock;
  readonly #ingresses = new IngressTableReader();
  #accountKey: string | undefined;

  constructor(options: PublicCertificatesOptions, session: EtcdSession, lease: Lease) {
    this.#options = options;
    this.#session = session;
    this.#lock = new BorderLock(session.client, lease, CERTIFICATE_ORDER_LOCK_KEY, options.instanceId);
  }

  /** Installs missing certificates. The lock holder also orders one that is due. Returns when to run again. */
  async round(): Promise<number | undefined> {
    const { byPrefix: below } = await readEtcdPrefixSnapshot(this.#session.client, [
      SERVICES_PREFIX,
      HTTPS_PREFIX,
      ROUTER_REPORTS_PREFIX,
    ]);
    const at = (prefix: string) => below.get(prefix) ?? [];
    const published = readPublicCertificates(at(HTTPS_PREFIX));
    const ingresses = this.#options.servesIngresses
      ? await this.#ingresses.read(this.#session.client)
      : undefined;
    const hosts = publicHostNames(
      readServices(at(SERVICES_PREFIX)).services,
      this.#options,
      ingresses && ingressHostsWithoutCertificate(ingresses),
    );
    for (const host of hosts) await this.#installFromStore(host, published[host]?.fingerprint);
    if (hosts.length === 0 || !(await this.#lock.tryToHold())) return undefined;
    const accountKey = (this.#accountKey ??= await this.#account());
    if (
      !(await this.#areRoutersReady(
        acmeAccountKeyThumbprint(accountKey),
        at(HTTPS_PREFIX),
        at(ROUTER_REPORTS_PREFIX),
      ))
    )
      return Date.now() + ROUTER_POLL_MS;
    await this.#deleteUnusedStates(hosts, published);
    const states = this.#withoutUnusable(published);
    // Skip recently issued certificates. To a border whose clock is ahead, even a new one looks due.
    const candidates = hosts.filter(
      (host) =>
        states[host]?.fingerprint === undefined || !wasCertificateRecentlyIssued(host, at(HTTPS_PREFIX)),
    );
    const first = candidates.toSorted(
      (a, b) => nextCertificateOrderTime(states[a]) - nextCertificateOrderTime(states[b]),
    )[0];
    if (first === undefined) return undefined;
    const isDue = nextCertificateOrderTime(states[first]) <= this.#now();
    const next = isDue
      ? first
      : await findHostNameToRetryAfterDnsChange(candidates, states, this.#options.pointsHere);
    if (next === undefined) return nextCertificateOrderTime(states[first]);
    await this.#obtain(next, accountKey, published[next]);
    return Date.now();
  }

  #now = (): number => this.#options.now?.() ?? Date.now();

  /**
   * Makes a certificate due if it is from another ACME server, or gone because the zone was without `https` for a while.
   * A failed order still waits for its retry time.
   */
  #withoutUnusable(states: States): States {
    const { installed, directory } = this.#options;
    return Object.fromEntries(
      Object.entries(states).map(([host, state]) => {
        const pem = installed.read(host);
        const isUsable = pem !== undefined && !isFromOtherDirectory(pem, directory);
        return [host, isUsable ? state : { ...state, fingerprint: undefined, renewAt: undefined }];
      }),
    );
  }

  /** Installs a host's certificate from the zone store if this border does not have the current one. */
  async #installFromStore(host: string, fingerprint: string | undefined): Promise<void> {
    const { installed, store } = this.#options;
    if (
      fingerprint === undefined ||
      parseCertificateBundle(installed.read(host))?.fingerprint256 === fingerprint
    )
      return;
    const pem = await store.get(certificateObjectName(host));
    if (pem !== undefined && parseCertificateBundle(pem)) installed.write(host, pem);
  }

  async #account(): Promise<string> {
    const { store } = this.#options;
    const existing = await store.get(ACME_ACCOUNT_KEY_OBJECT);
    if (existing !== undefined) return existing;
    const created = generateAcmeAccountKey();
    await store.put(ACME_ACCOUNT_KEY_OBJECT, created);
    return created;
  }

  /** Whether all routers can answer this ACME account's HTTP-01 challenges. The CA might contact any of them. */
  async #areRoutersReady(
    thumbprint: string,
    entries: readonly EtcdEntry[],
    reports: readonly EtcdEntry[],
  ): Promise<boolean> {
    const { client } = this.#session;
    const published = entries.find(({ key }) => key === ACME_ACCOUNT_KEY);
    if (published?.value !== thumbprint) {
      // Recreate the key, so that its create revision is the revision of this value.
      await client.delete().key(ACME_ACCOUNT_KEY).exec();
      await client.put(ACME_ACCOUNT_KEY).value(thumbprint).exec();
      return false;
    }
    const loaded = reports.map(({ value }) => routerReportSchema.parse(JSON.parse(value)).revision);
    return loaded.length > 0 && loaded.every((revision) => revision >= published.created);
  }

  /** Deletes the status of hosts that no service uses any more. Their certificates are left to expire. */
  async #deleteUnusedStates(hosts: readonly string[], states: States): Promise<void> {
    for (const host of Object.keys(states).filter((each) => !hosts.includes(each)))
      await this.#session.client.delete().key(`${CERTIFICATE_STATUS_PREFIX}${host}`).exec();
  }

  /** Obtains a host's certificate. Reuses a fresh stored or installed one, so that a crash causes no second order. */
  async #obtain(host: string, accountKey: string, before: PublicCertificate | undefined): Promise<void> {
    const { store, installed, order, directory, pointsHere: leadsHere } = this.#options;
    const now = this.#now();
    const { signal } = this.#session;
    const publish = (state: Partial<PublicCertificate>) =>
      this.#session.client.put(`${CERTIFICATE_STATUS_PREFIX}${host}`).value(JSON.stringify(state)).exec();
    try {
      const stored = await store.get(certificateObjectName(host));
      const existing = [stored, installed.read(host)].find(
        (one) => isFreshCertificate(one, now) && !isFromOtherDirectory(one, directory),
      );
      const pem = existing ?? withAcmeDirectory(await order(host, accountKey, signal), directory);
      const certificate = parseCertificateBundle(pem);
      if (!certificate) throw new Error('the certificate from the CA is invalid or does not match its key');
      if (existing === undefined)
        await markCertificateRecentlyIssued(this.#session.client, host, certificate);
      installed.write(host, pem);
      if (pem !== stored) await store.put(certificateObjectName(host), pem);
      await publish(certificateStatusOf(certificate));
      console.log(`installed a certificate for ${host}, valid until ${certificate.validTo}`);
    } catch (cause) {
      if (signal.aborted) throw cause;
      const error = (cause as Error).message;
      const failures = (before?.failures ?? 0) + 1;
      const retryAt = new Date(certificateOrderRetryTime(error, failures, this.#now())).toISOString();
      const elsewhere = (await leadsHere(host)) ? undefined : true;
      await publish({ ...before, error, failures, retryAt, elsewhere });
      console.error(`cannot obtain a certificate for ${host}, next attempt at ${retryAt}: ${error}`);
    }
  }
}
