import type { Etcd3 } from 'etcd3';
import { HTTPS_PREFIX, SERVICES_PREFIX, INGRESS_CHANGED_KEY } from '../../domain/discovery/keys.ts';
import { DISCOVERY_LEASE_TTL_SECONDS } from '../../domain/discovery/values.ts';
import { ReconcileTrigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import { grantAndKeepAliveEtcdLease, runEtcdSessions, watchPrefixes } from '../discovery/session.ts';
import { PublicCertificates, type PublicCertificatesOptions } from './public-certificates.ts';

const INTERVAL_MS = 60_000;

export interface CertificateAgentOptions extends PublicCertificatesOptions {
  readonly open: () => Promise<Etcd3>;
  readonly signal: AbortSignal;
}

/** Obtains and renews the certificates of the services' public host names until aborted. */
export const runPublicCertificateAgent = (options: CertificateAgentOptions): Promise<void> =>
  runEtcdSessions({ ...options, name: 'certificates' }, async (session) => {
    const lease = await grantAndKeepAliveEtcdLease(session, DISCOVERY_LEASE_TTL_SECONDS);
    const certificates = new PublicCertificates(options, session, lease);
    const trigger = new ReconcileTrigger();
    await watchPrefixes(
      session,
      [SERVICES_PREFIX, HTTPS_PREFIX, ...(options.servesIngresses ? [INGRESS_CHANGED_KEY] : [])],
      trigger.fire,
    );
    await runReconcileLoop({ trigger, signal: session.signal, everyMs: INTERVAL_MS }, () =>
      certificates.round(),
    );
  });
