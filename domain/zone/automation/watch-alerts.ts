/** What users are told about the status of a zone watch. */
import { MINUTE } from '../../durations.ts';
import { formatTime } from '../../text/time.ts';
import { isDown } from '../state/down-machines.ts';
import { machineStateText } from '../state/witnesses.ts';
import type { ZoneWatchStatus } from './watch.ts';

/** The watch can take two minutes to see an outage, so this reports every outage that lasts five. */
const OUTAGE_MS = 3 * MINUTE;
const PROBLEM_MS = 5 * MINUTE;

export interface WatchAlert {
  /** The same for as long as the cause lasts. */
  readonly key: string;
  readonly event: 'failed' | 'blocked' | 'maintenance';
  readonly text: string;
}

const utc = (at: string): string => `${formatTime(at)} UTC`;

export const downMachineLines = ({ off, failed }: ZoneWatchStatus): string[] =>
  off.map((one) => {
    const failure = failed[one.instanceId];
    const suffix = failure === undefined ? '' : `, and its last repair failed: ${failure}`;
    return `${one.machine} is ${machineStateText(one)} since ${utc(one.since)}${suffix}`;
  });

export const maintenanceAlerts = ({ retirements = [], reboots = [] }: ZoneWatchStatus): WatchAlert[] => [
  ...retirements.map(({ machine, instanceId, at, startsAt }) => ({
    key: `retirement ${instanceId} ${at}`,
    event: 'maintenance' as const,
    text: `EC2 retires ${machine} on ${utc(at)}; the zone watch moves it to other hardware from ${utc(startsAt)}`,
  })),
  ...reboots.map(({ machine, instanceId, at = '' }) => ({
    key: `reboot ${instanceId} ${at}`,
    event: 'maintenance' as const,
    text: `EC2 reboots or maintains ${machine}${at && ` from ${utc(at)}`}`,
  })),
];

/** One alert stands for all that is wrong with a zone, and another follows only if the zone stops serving. */
export function watchAlerts(status: ZoneWatchStatus, now: number): WatchAlert[] {
  const { off, because, unhealthy, outageSince, troubleSince } = status;
  const hasLasted = (since: string | undefined, ms: number): boolean =>
    since !== undefined && now - Date.parse(since) >= ms;
  const isOutage = hasLasted(outageSince, OUTAGE_MS);
  if (!isOutage && !hasLasted(troubleSince, PROBLEM_MS)) return maintenanceAlerts(status);
  const machines = off.slice(0, 3).map((one) => `${one.machine} is ${machineStateText(one)}`);
  const notes = [because, off.some(isDown) ? undefined : unhealthy].flatMap((note) => note || []);
  const details = [
    ...machines,
    ...(off.length > 3 ? [`${off.length - 3} more machines are down`] : []),
    ...notes,
  ].join('; ');
  const alert = isOutage
    ? { key: `outage ${outageSince}`, text: `down since ${utc(outageSince!)}: ${details}` }
    : { key: `trouble ${troubleSince}`, text: `unhealthy since ${utc(troubleSince!)}: ${details}` };
  return [{ ...alert, event: isOutage ? 'failed' : 'blocked' }, ...maintenanceAlerts(status)];
}
