/** Checks the certificates and endpoints of an etcd. A gRPC client reports all of their problems as "unavailable". */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, type IncomingHttpHeaders } from 'node:http2';
import { checkServerIdentity, type ConnectionOptions, type PeerCertificate } from 'node:tls';
import { ZonewrightError } from '../../domain/errors.ts';

export interface EtcdConnection {
  readonly endpoints: readonly string[];
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

const TIMEOUT_MS = 5_000;

/** The name or address of an endpoint, without the brackets of IPv6. */
export const hostOfEndpoint = (endpoint: string): string =>
  new URL(endpoint).hostname.replace(/^\[|\]$/g, '');

/** Accepts a certificate for the endpoint, or for `localhost`, which the members of zones and of kubeadm all have. */
export const etcdIdentityCheck =
  (endpoint: string) =>
  (_name: string, certificate: PeerCertificate): Error | undefined =>
    checkServerIdentity('localhost', certificate) &&
    checkServerIdentity(hostOfEndpoint(endpoint), certificate);

export const etcdTlsOptions = ({ caFile, certFile, keyFile }: EtcdConnection, endpoint: string) =>
  ({
    ca: readFileSync(caFile),
    cert: readFileSync(certFile),
    key: readFileSync(keyFile),
    servername: 'localhost',
    checkServerIdentity: etcdIdentityCheck(endpoint),
  }) satisfies ConnectionOptions;

/**
 * Checks the certificate files, and that at least one member answers a request with them. It writes nothing.
 *
 * @returns when the client certificate expires, and a line for each endpoint that failed
 * @throws {ZonewrightError} `InvalidInput` for a bad file, endpoint or certificate; `CloudUnavailable` if no member responds
 */
export async function assertEtcdUsable(
  access: EtcdConnection,
): Promise<{ readonly expiresAt: Date; readonly unreachable: readonly string[] }> {
  for (const endpoint of access.endpoints)
    if (!/^https:\/\/[^/@]+:\d+$/.test(endpoint) || !URL.canParse(endpoint))
      throw refusal('endpoint', endpoint, 'expected https://HOST:PORT');
  const expiresAt = checkFiles(access);
  const failures = await Promise.all(access.endpoints.map((endpoint) => requestStatus(access, endpoint)));
  const unreachable = failures.flatMap((failure, at) =>
    failure ? `${access.endpoints[at]}: ${failure.why}` : [],
  );
  if (failures.includes(undefined)) return { expiresAt, unreachable };
  const type = failures.every((failure) => failure?.isPermanent) ? 'InvalidInput' : 'CloudUnavailable';
  throw new ZonewrightError(type, `Cannot connect to etcd at ${unreachable.join('; ')}`);
}

const refusal = (what: string, value: string, why: string): ZonewrightError =>
  new ZonewrightError('InvalidInput', `Cannot use the etcd ${what} "${value}": ${why}`);

function readPem<T>(what: string, file: string, parse: (pem: string) => T): T {
  try {
    return parse(readFileSync(file, 'utf8'));
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    throw refusal(
      what,
      file,
      syscall === undefined ? `expected an unencrypted ${what} in PEM format` : message,
    );
  }
}

function checkFiles({ caFile, certFile, keyFile }: EtcdConnection): Date {
  const what = 'client certificate';
  readPem('CA certificate', caFile, (pem) => new X509Certificate(pem));
  const certificate = readPem(what, certFile, (pem) => new X509Certificate(pem));
  if (!certificate.checkPrivateKey(readPem('client key', keyFile, createPrivateKey)))
    throw refusal('client key', keyFile, `it does not belong to the certificate "${certFile}"`);
  const from = new Date(certificate.validFrom);
  const to = new Date(certificate.validTo);
  if (to < new Date())
    throw refusal(
      what,
      certFile,
      `it expired at ${to.toISOString()}; renew it, for example with "kubeadm certs renew"`,
    );
  if (from > new Date())
    throw refusal(what, certFile, `it is not valid before ${from.toISOString()}; check this machine's clock`);
  return to;
}

interface Failure {
  readonly why: string;
  readonly isPermanent?: boolean;
}

/** Calls the Status RPC. A handshake is not enough: in TLS 1.3, the server rejects a client certificate after it. */
function requestStatus(access: EtcdConnection, endpoint: string): Promise<Failure | undefined> {
  const session = connect(endpoint, etcdTlsOptions(access, endpoint));
  const { promise, resolve } = Promise.withResolvers<Failure | undefined>();
  const timer = setTimeout(() => resolve({ why: `no response within ${TIMEOUT_MS / 1000} s` }), TIMEOUT_MS);
  const onError = (error: Error): void =>
    resolve(failureOf(access, error.cause instanceof Error ? error.cause : error));
  const onHeaders = ({ 'grpc-status': status, 'grpc-message': message }: IncomingHttpHeaders): void => {
    if (status !== undefined) resolve(status === '0' ? undefined : { why: String(message) });
  };
  session
    .on('error', onError)
    .request({
      ':method': 'POST',
      ':path': '/etcdserverpb.Maintenance/Status',
      'content-type': 'application/grpc',
      te: 'trailers',
    })
    .on('error', onError)
    .on('response', onHeaders)
    .on('trailers', onHeaders)
    .on('close', () => resolve(closedEarly(access)))
    .resume()
    // An empty gRPC message.
    .end(Buffer.alloc(5));
  return promise.finally(() => {
    clearTimeout(timer);
    session.destroy();
  });
}

const closedEarly = ({ certFile }: EtcdConnection): Failure => ({
  why: `it closed the connection; check that it is etcd's client port and accepts the client certificate "${certFile}"`,
});

function failureOf(access: EtcdConnection, { code = '', message }: NodeJS.ErrnoException): Failure {
  if (/ALERT_.*(CERTIFICATE|UNKNOWN_CA|DECRYPT)/.test(code))
    return { why: `it rejects the client certificate "${access.certFile}" (${code})`, isPermanent: true };
  if (/CERT|SIGNATURE/.test(code))
    return {
      why: `its certificate cannot be verified with the CA "${access.caFile}": ${message}`,
      isPermanent: true,
    };
  return ['ECONNRESET', 'EPIPE'].includes(code) ? closedEarly(access) : { why: message.trim() };
}
