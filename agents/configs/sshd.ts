import { ACCESS_LEVELS, type AccessLevel } from '../../domain/access.ts';
import { SSH_HOST_FILES } from '../../domain/pki/authorities.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import type { MachineFile } from '../host/files.ts';

const PRINCIPALS = '/etc/zonewright/ssh-principals';

/**
 * Renders an sshd config that accepts only certificates signed by the zone's SSH CA: no plain keys, no passwords. The
 * certificate's principal sets the user's access level, and sshd logs the certificate's identity.
 */
export function sshdConfig({ path }: Pick<CertificateProfile, 'path'>): readonly MachineFile[] {
  const text = `# Written by the join.
HostKey ${path}.key
HostCertificate ${SSH_HOST_FILES.certificate}
TrustedUserCAKeys ${SSH_HOST_FILES.people}
AuthorizedPrincipalsFile ${PRINCIPALS}
AuthorizedKeysFile none
AuthenticationMethods publickey
AllowUsers root
PermitRootLogin prohibit-password
UsePAM yes
AllowAgentForwarding no
X11Forwarding no
PrintMotd no
LoginGraceTime 60
ClientAliveInterval 30
Subsystem sftp internal-sftp
`;
  return [
    { path: '/etc/zonewright/sshd.conf', text },
    { path: PRINCIPALS, text: ACCESS_LEVELS.map((may) => `${LIMITS[may]}${may}\n`).join('') },
  ];
}

/** Users other than cluster-admin can only forward a port to the API server. They get no shell. */
const ONLY_API = 'restrict,port-forwarding,permitopen="127.0.0.1:6443",command="/bin/false" ';
const LIMITS: Readonly<Record<AccessLevel, string>> = { 'cluster-admin': '', edit: ONLY_API, view: ONLY_API };
