import type { Etcd3 } from 'etcd3';
import { HTTPS, SERVICES } from '../../domain/discovery/keys.ts';
import { LEASE_SECONDS } from '../../domain/discovery/values.ts';
import { Trigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import { holdLease, runEtcdSessions, watchPrefixes } from '../discovery/session.ts';
import { PublicCertificates, type PublicCertificatesOptions } from './public-certificates.ts';

const INTERVAL_MS = 60_000;

export interface RunOptions extends PublicCertificatesOptions {
  readonly open: () => Promise<Etcd3>;
  readonly signal: AbortSignal;
}

/** Obtains and renews the certificates of the services' public host names until aborted. */
export const runPublicCertificates = (options: RunOptions): Promise<void> =>
  runEtcdSessions({ ...options, name: 'certificates' }, async (session) => {
    const lease = await holdLease(session, LEASE_SECONDS);
    const certificates = new PublicCertificates(options, session, lease);
    const trigger = new Trigger();
    await watchPrefixes(session, [SERVICES, HTTPS], trigger.fire);
    await runReconcileLoop({ trigger: trigger, signal: session.signal, everyMs: INTERVAL_MS }, () =>
      certificates.round(),
    );
  });
