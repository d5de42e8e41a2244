import { stringify } from 'yaml';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import type { MachineFile } from '../host/files.ts';

const CA_FILE = '/etc/kubernetes/pki/ca.crt';

/** Renders a kubeconfig that refers to certificate files instead of embedding them, so renewal does not change it. */
export function kubeconfig(
  path: string,
  server: string,
  { path: pair, owner }: Pick<CertificateProfile, 'path' | 'owner'>,
): MachineFile {
  const text = stringify({
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'zone', cluster: { server, 'certificate-authority': CA_FILE } }],
    users: [{ name: 'machine', user: { 'client-certificate': `${pair}.crt`, 'client-key': `${pair}.key` } }],
    contexts: [{ name: 'zone', context: { cluster: 'zone', user: 'machine' } }],
    'current-context': 'zone',
  });
  return { path, text, mode: 0o600, owner };
}
