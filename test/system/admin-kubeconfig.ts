/** Gives tests `cluster-admin` on a border, whose own certificate has few permissions in a hardened zone. */
import { createPublicKey, X509Certificate } from 'node:crypto';
import { signBorderAdminCertificates } from '../../activities/pki/border-admin-queries.ts';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { MINUTE } from '../../domain/durations.ts';
import { MACHINE_CONFIG_PATH, parseMachineConfig } from '../../domain/machine-config.ts';

/** The kubeconfig of the zone's Temporal worker. */
export const BORDER_KUBECONFIG = '/etc/zonewright/operator.kubeconfig';
const CERTIFICATE = '/etc/zonewright/pki/operator.crt';
const ADMIN = '/root/test-admin';
/** Images of earlier releases lack this file, and their borders are always `cluster-admin`. */
const SIGN_OF_HARDENING = '/etc/systemd/system/zonewright-audit-log.service';
const REISSUE_MS = 30 * MINUTE;

type Run = (...command: string[]) => Promise<string>;

/** When the admin certificate was written, by the border's own certificate, which changes with its key and its CA. */
const issuedAt = new Map<string, number>();

/** Returns the path of a kubeconfig on the border. @param run runs a command on the border */
export async function ensureAdminKubeconfig(run: Run): Promise<string> {
  const own = await run('sh', '-c', `test ! -e ${SIGN_OF_HARDENING} || cat ${CERTIFICATE}`);
  if (own === '') return BORDER_KUBECONFIG;
  if (Date.now() - (issuedAt.get(own) ?? 0) < REISSUE_MS) return `${ADMIN}.kubeconfig`;
  const config = parseMachineConfig(await run('cat', MACHINE_CONFIG_PATH));
  const certificates = await withAws(loadContext('sandbox'), (aws) =>
    signBorderAdminCertificates(aws, config, new Date(), AbortSignal.timeout(MINUTE)),
  );
  const admin = certificates.find((pem) => new X509Certificate(pem).publicKey.equals(createPublicKey(own)));
  if (admin === undefined) throw new Error(`Cannot find the border in the manifest of ${config.zone}`);
  // Renamed into place, because a concurrent kubectl may be reading them.
  const script = `printf %s "$0" > ${ADMIN}.$$ && mv ${ADMIN}.$$ ${ADMIN}.crt &&
    sed 's|${CERTIFICATE}|${ADMIN}.crt|' ${BORDER_KUBECONFIG} > ${ADMIN}.$$ && mv ${ADMIN}.$$ ${ADMIN}.kubeconfig`;
  await run('sh', '-c', script, admin);
  issuedAt.set(own, Date.now());
  return `${ADMIN}.kubeconfig`;
}
