/** Lets the activities in `ADMIN_ACTIVITIES` run as `cluster-admin`, which the border of a hardened zone is not. */
import { ApplicationFailure, Context } from '@temporalio/activity';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MINUTE } from '../../domain/durations.ts';
import {
  ADMIN_ACTIVITIES,
  ADMIN_CERTIFICATE_NEEDED,
  BORDER_ADMIN_BINDING,
  type InputWithAdminCertificates,
} from '../../domain/zone/kubernetes/border-rights.ts';
import { sendApiServerGetRequest, type CertificateAccess } from '../cloud/kubernetes/client.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ZoneConnectionSettings } from '../zone-access.ts';
import type { ZoneLockCheckFactory } from '../cloud/fences.ts';
import { withMutationGuard } from '../cloud/mutation-guard.ts';
import type { InputWithZoneLockLease } from '../runtime/wrappers.ts';

/** An attempt does not start with a certificate that expires sooner. */
const MIN_REMAINING_MS = 40 * MINUTE;
/** An object that the border can read only while it is `cluster-admin`. */
const ADMIN_ONLY_PATH = `/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/${BORDER_ADMIN_BINDING}`;

type Activities = Readonly<Record<string, (input: object) => Promise<unknown>>>;

/**
 * Creates activities with `create`. The activities that need `cluster-admin` are created again for each call, with that
 * access.
 *
 * @param permits for activities that check their own lease, which then also covers connecting to the API server
 */
export function withAdminAccess<A extends object>(
  settings: ZoneConnectionSettings,
  create: (settings: ZoneConnectionSettings) => A,
  permits?: ZoneLockCheckFactory,
): A {
  const accessFor = asActivity('connect to the API server', (certificates: readonly string[]) =>
    adminAccess(settings, certificates),
  );
  const asAdmin =
    (name: string) =>
    async ({ adminCertificates = [], ...input }: InputWithAdminCertificates = {}) => {
      const connect = (): Promise<CertificateAccess> => accessFor(adminCertificates);
      const kubernetes = await (permits
        ? withMutationGuard(permits((input as InputWithZoneLockLease).lease), connect)
        : connect());
      return (create({ ...settings, kubernetes }) as Activities)[name]?.(input);
    };
  const all = Object.entries(create(settings));
  return Object.fromEntries(
    all.map(([name, activity]) => [name, ADMIN_ACTIVITIES.includes(name) ? asAdmin(name) : activity]),
  ) as A;
}

/** @throws {ApplicationFailure} `AdminCertificateNeeded` if the border is not `cluster-admin` and has no such certificate */
async function adminAccess(
  { kubernetes, backups }: ZoneConnectionSettings,
  certificates: readonly string[],
): Promise<CertificateAccess> {
  const { info, cancellationSignal } = Context.current();
  const until = info.currentAttemptScheduledTimestampMs + MIN_REMAINING_MS;
  const usable = certificates.find((pem) => isUsable(new X509Certificate(pem), kubernetes, until));
  if (usable !== undefined) {
    mkdirSync(backups.scratch.folder, { recursive: true });
    const certFile = join(backups.scratch.folder, 'admin.crt');
    writeFileSync(certFile, usable);
    return { ...kubernetes, certFile };
  }
  // Ask the API server: directors change the border's role while it runs, when a zone is hardened or restored.
  const { status } = await sendApiServerGetRequest(kubernetes, ADMIN_ONLY_PATH, cancellationSignal);
  if (status !== 403) return kubernetes;
  throw ApplicationFailure.create({
    type: ADMIN_CERTIFICATE_NEEDED,
    message: `The border needs a cluster-admin certificate from the "pki" Temporal worker to run "${info.activityType}"`,
    nonRetryable: true,
    category: 'BENIGN',
  });
}

/** Checks the key and the CA too, because the certificate may be another border's, or older than a rotation. */
function isUsable(
  certificate: X509Certificate,
  { keyFile, caFile }: CertificateAccess,
  until: number,
): boolean {
  const authorities = readFileSync(caFile, 'utf8').split(/(?=-----BEGIN)/);
  return (
    certificate.validToDate.getTime() >= until &&
    certificate.checkPrivateKey(createPrivateKey(readFileSync(keyFile))) &&
    authorities.some((pem) => certificate.verify(new X509Certificate(pem).publicKey))
  );
}
