/** Whether machines of zones would trust what they reach Temporal by. */
import { checkServerIdentity, connect, type TLSSocket } from 'node:tls';
import { temporalFromMachines, type ZonewrightContext } from '../connections/contexts.ts';
import { hostOf } from '../connections/served-certificate.ts';
import { DAY } from '../domain/durations.ts';
import { InvalidInput, type InputIssue } from '../domain/errors.ts';

const TIMEOUT_MS = 8_000;
/** Who plans is not kept waiting for what may be there for machines only. */
const SHORT_MS = 1_500;
const SOON_DAYS = 14;

/**
 * Asks whoever listens for machines. Where that is not here, their address may lead to somebody else from here: that is
 * for `doctor` to say.
 *
 * @throws {InvalidInput} where machines would not trust what answers; what does not answer here may answer them
 */
export async function mustBeTrusted(context: ZonewrightContext): Promise<void> {
  const places = [context.zoneProxy?.listen ?? temporalFromMachines(context).address];
  const issues = await temporalIssues(context, { places, timeoutMs: SHORT_MS, unanswered: () => [] });
  if (issues.length > 0) throw new InvalidInput(`context "${context.name}"`, issues);
}

interface Look {
  /** Where to ask; some addresses are only there for machines, and the certificate is the same where the proxy listens. */
  readonly places: readonly string[];
  readonly timeoutMs: number;
  /** What follows from no answer at all. */
  readonly unanswered: (issue: InputIssue) => InputIssue[];
}

const everywhere = (context: ZonewrightContext): Look => ({
  places: [temporalFromMachines(context).address, context.zoneProxy?.listen].flatMap((one) => one ?? []),
  timeoutMs: TIMEOUT_MS,
  unanswered: (issue) => [issue],
});

/** Nothing where the certificate is for the address that machines dial, by an authority that they know, and lasts. */
export async function temporalIssues(
  context: ZonewrightContext,
  { places, timeoutMs, unanswered }: Look = everywhere(context),
): Promise<InputIssue[]> {
  const { address, authority } = temporalFromMachines(context);
  const direct = context.temporal.fromMachines === undefined ? 'temporal.address' : 'temporal.fromMachines';
  const path = context.zoneProxy === undefined ? direct : 'zoneProxy.address';
  const name = hostOf(address);
  const answers = await Promise.allSettled(places.map((one) => daysLeft(one, name, authority, timeoutMs)));
  const reached = answers.find(({ status }) => status === 'fulfilled') ?? answers.find(isDistrusted);
  if (reached?.status === 'fulfilled') {
    if (reached.value > SOON_DAYS) return [];
    const value = `${address}, whose certificate ends in ${Math.floor(reached.value)} days`;
    return [{ path, value, expected: 'one that is renewed before it ends: machines come back to it' }];
  }
  const { reason } = (reached ?? answers[0]) as PromiseRejectedResult;
  const remedy = context.zoneProxy === undefined ? '; for a Temporal without TLS, set "zoneProxy"' : '';
  const expected = `TLS with a certificate for "${name}" by an authority that machines know: ${(reason as Error).message}${remedy}`;
  const issue = { path, value: address, expected };
  return reached === undefined ? unanswered(issue) : [issue];
}

/** An answer that is not trusted says more than none. */
const isDistrusted = (answer: PromiseSettledResult<number>): boolean =>
  answer.status === 'rejected' && !/^E[A-Z]+$/.test((answer.reason as { code?: string }).code ?? 'ETIMEDOUT');

function daysLeft(address: string, name: string, ca: string | undefined, timeout: number): Promise<number> {
  const port = Number(address.slice(address.lastIndexOf(':') + 1));
  return new Promise((resolve, reject) => {
    const socket: TLSSocket = connect({
      host: hostOf(address),
      port,
      ALPNProtocols: ['h2'],
      timeout,
      ...(ca === undefined ? {} : { ca }),
      // An address is no name to ask for; the certificate is for one all the same.
      ...(/^[\d.]+$|:/.test(name) ? {} : { servername: name }),
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
    });
    socket.once('secureConnect', () => {
      resolve((Date.parse(socket.getPeerCertificate().valid_to) - Date.now()) / DAY);
      socket.destroy();
    });
    socket.once('timeout', () => socket.destroy(new Error(`no answer within ${timeout / 1_000} s`)));
    socket.once('error', reject);
  });
}
