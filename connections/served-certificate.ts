/** Reads the certificate that a TLS server presents. */
import { connect, type PeerCertificate } from 'node:tls';
import { splitHostPort } from '../domain/network/host-port.ts';

/**
 * Returns the certificate that a TLS server presents, without verifying it, so that an expired one can be read too.
 * Nothing is sent after the handshake.
 *
 * @param address `host:port`
 */
export function fetchServerCertificate(address: string, timeoutMs: number): Promise<PeerCertificate> {
  const { host, port } = splitHostPort(address);
  return new Promise((resolve, reject) => {
    const socket = connect({
      host,
      port,
      ALPNProtocols: ['h2'],
      rejectUnauthorized: false,
      timeout: timeoutMs,
      // SNI does not allow IP addresses.
      ...(/^[\d.]+$|:/.test(host) ? {} : { servername: host }),
    });
    socket.once('secureConnect', () => {
      resolve(socket.getPeerCertificate());
      socket.destroy();
    });
    socket.once('timeout', () => socket.destroy(new Error(`no answer within ${timeoutMs / 1_000} s`)));
    socket.on('error', reject);
  });
}
