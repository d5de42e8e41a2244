/** Checks that a zone's machines will trust the TLS certificate of Temporal or the zone proxy. */
import { checkServerIdentity, connect, type TLSSocket } from 'node:tls';
import {
  borderTemporalEndpoint,
  localProxyListener,
  type ZonewrightContext,
} from '../../connections/contexts.ts';
import { DAY } from '../../domain/durations.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';

export const TLS_TIMEOUT_MS = 8_000;
/** Timeout of the TLS check during planning. It is short, because only the zone's machines might reach the address. */
export const PLANNING_TIMEOUT_MS = 1_500;
const EXPIRY_WARNING_DAYS = 14;

/** True for a user's context that names only the proxy's listener for users, which accepts no border. */
export const lacksZoneProxy = ({ temporal, zoneProxy }: ZonewrightContext): boolean =>
  temporal.awsIdentity === true && zoneProxy === undefined;

/**
 * Checks that a zone's machines will trust Temporal's TLS certificate. Connects to the zone proxy's listen address if
 * there is one, because the advertised address might resolve to another server from here.
 * An unreachable address passes this check: `proxy-reachability.ts` judges the address.
 *
 * @throws {InvalidInput} if the machines would not trust the certificate
 */
export async function assertTemporalTlsTrusted(context: ZonewrightContext): Promise<void> {
  if (lacksZoneProxy(context)) {
    const expected = `the address and CA with which borders connect: copy "zoneProxy" from the administrator's context`;
    throw new InvalidInput(`context "${context.name}"`, [{ path: 'zoneProxy', value: undefined, expected }]);
  }
  const places = [localProxyListener(context) ?? borderTemporalEndpoint(context).address];
  const issues = await temporalTlsIssues(context, {
    places,
    timeoutMs: PLANNING_TIMEOUT_MS,
    unanswered: () => [],
  });
  if (issues.length > 0) throw new InvalidInput(`context "${context.name}"`, issues);
}

interface ProbeOptions {
  /** Addresses to try. Some are reachable only from machines; the proxy's listen address has the same certificate. */
  readonly places: readonly string[];
  readonly timeoutMs: number;
  /** The issues to report if no address responds. */
  readonly unanswered: (issue: InputIssue) => InputIssue[];
}

const probeAllAddresses = (context: ZonewrightContext): ProbeOptions => ({
  places: [borderTemporalEndpoint(context).address, localProxyListener(context)].flatMap((one) => one ?? []),
  timeoutMs: TLS_TIMEOUT_MS,
  // A proxy on another machine may admit only borders.
  unanswered: (issue) =>
    context.zoneProxy !== undefined && localProxyListener(context) === undefined ? [] : [issue],
});

/** Checks that Temporal's TLS certificate has the right host name and a trusted CA, and does not expire soon. */
export async function temporalTlsIssues(
  context: ZonewrightContext,
  { places, timeoutMs, unanswered }: ProbeOptions = probeAllAddresses(context),
): Promise<InputIssue[]> {
  const { address, authority } = borderTemporalEndpoint(context);
  const direct = context.temporal.fromMachines === undefined ? 'temporal.address' : 'temporal.fromMachines';
  const path = context.zoneProxy === undefined ? direct : 'zoneProxy.address';
  const name = splitHostPort(address).host;
  const results = await Promise.allSettled(
    places.map((one) => certificateDaysLeft(one, name, authority, timeoutMs)),
  );
  const reached = results.find(({ status }) => status === 'fulfilled') ?? results.find(isDistrusted);
  if (reached?.status === 'fulfilled') {
    if (reached.value > EXPIRY_WARNING_DAYS) return [];
    const value = `${address}, whose certificate expires in ${Math.floor(reached.value)} days`;
    return [
      {
        path,
        value,
        expected: 'a certificate that is renewed before it expires, because machines keep reconnecting',
      },
    ];
  }
  const { reason } = (reached ?? results[0]) as PromiseRejectedResult;
  const remedy = context.zoneProxy === undefined ? '; for a Temporal without TLS, set "zoneProxy"' : '';
  const expected = `TLS with a certificate for "${name}" from a CA that the machines trust: ${(reason as Error).message}${remedy}`;
  const issue = { path, value: address, expected };
  return reached === undefined ? unanswered(issue) : [issue];
}

/** True for a TLS verification error, which is more informative than a connection error. */
const isDistrusted = (result: PromiseSettledResult<number>): boolean =>
  result.status === 'rejected' &&
  !/^E(AI_)?[A-Z]+$/.test((result.reason as { code?: string }).code ?? 'ETIMEDOUT');

/** Connects to `address`, verifies its certificate for `name`, and returns the days until the certificate expires. */
export function certificateDaysLeft(
  address: string,
  name: string,
  ca: string | undefined,
  timeout: number,
): Promise<number> {
  return new Promise((resolve, reject) => {
    const socket: TLSSocket = connect({
      ...splitHostPort(address),
      ALPNProtocols: ['h2'],
      timeout,
      ...(ca === undefined ? {} : { ca }),
      // SNI does not allow IP addresses, but the certificate is still checked against the address.
      ...(/^[\d.]+$|:/.test(name) ? {} : { servername: name }),
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
    });
    socket.once('secureConnect', () => {
      resolve((Date.parse(socket.getPeerCertificate().valid_to) - Date.now()) / DAY);
      socket.destroy();
    });
    socket.once('timeout', () => socket.destroy(new Error(`no response within ${timeout / 1_000} s`)));
    socket.once('error', reject);
  });
}
