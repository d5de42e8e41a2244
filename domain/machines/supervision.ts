/** How systemd restarts a router or an ingress controller that hangs, and records failures for `zone health`. */
import { MINUTE } from '../durations.ts';

/** Shorter than an agent's lease in the discovery etcd, so that a restart comes before its keys expire. */
export const WATCHDOG_SECONDS = 45;

/** A unit fails repeatedly after this many failures within the window, until it has run for the quiet time. */
const REPEATED = { failures: 3, windowMs: 5 * MINUTE, quietMs: 2 * MINUTE };

/** The file with a unit's last failures. Each line has the time in seconds and systemd's `$SERVICE_RESULT`. */
export const failuresFile = (unit: string, folder = '/run'): string => `${folder}/${unit}.failures`;

/** Lines of a `[Service]` section. A process of the unit must send `WATCHDOG=1` while the unit works. */
export const SUPERVISED = [
  `WatchdogSec=${WATCHDOG_SECONDS}`,
  'WatchdogSignal=SIGKILL',
  'NotifyAccess=all',
  '# Other agents report these failures. systemd keeps only a total, without the times.',
  `ExecStopPost=-+/bin/sh -c 'test "$$SERVICE_RESULT" = success || { umask 022; f=${failuresFile('%N')}; touch $$f; { tail -n ${REPEATED.failures - 1} $$f; echo "$$(date +%%s) $$SERVICE_RESULT"; } >$$f.new; mv $$f.new $$f; }'`,
] as const;

const VERBS: Readonly<Record<string, string>> = { watchdog: 'hanging', timeout: 'hanging' };

/** Says that a unit keeps failing, or returns `undefined`. @param failures the text of its `failuresFile` */
export function repeatedFailure(unit: string, failures: string, now: number): string | undefined {
  const recent = [...failures.matchAll(/^(\d+) (\S+)$/gm)]
    .map(([, seconds, result = '']) => ({ ageMs: now - Number(seconds) * 1_000, result }))
    .filter(({ ageMs }) => Math.abs(ageMs) < REPEATED.windowMs);
  const last = recent.at(-1);
  if (last === undefined || recent.length < REPEATED.failures || last.ageMs > REPEATED.quietMs)
    return undefined;
  return `${unit} keeps ${VERBS[last.result] ?? 'crashing'}, although systemd restarts it`;
}
