/** Renders a zone's card: its health, the age of its backup and the expiry of its certificates. */
import { backupWarnings } from '../../domain/backups/freshness.ts';
import { DAY, formatDuration } from '../../domain/durations.ts';
import { expiryProblems, type ZoneCertificates } from '../../domain/pki/expiry.ts';
import { type ScheduleSummary, backupScheduleId } from '../../domain/schedules.ts';
import { formatTime } from '../../domain/text/time.ts';
import { escapeXml } from '../pictures/svg.ts';
import type { Documents } from '../terminal/documents.ts';
import { documentOf } from './commands.ts';
import { badge, muted, pageLink, type Tone } from './html.ts';
import type { ZoneCheck } from './zone-checks.ts';
import type { AttachedCluster } from '../../domain/attached-cluster.ts';
import { isProven } from '../../domain/etcd/catalogue.ts';

type ListedZone = Documents['zones/1']['zones'][number];
type ShownZone = Documents['zone/1'];

interface Status {
  readonly tone: Tone;
  readonly text: string;
  readonly problems: readonly string[];
}

/** A card lists this many problems. The zone's page has them all. */
const MOST_PROBLEMS = 5;
const WORST_FIRST: readonly Tone[] = ['bad', 'warning', 'good'];

/**
 * @param check the zone's latest check, if one has finished
 * @param schedules `undefined` if they could not be read
 */
export function zoneCard(
  { zone, domain, state, promoted }: ListedZone,
  check: ZoneCheck | undefined,
  schedules: readonly ScheduleSummary[] | undefined,
): string {
  const statuses =
    state === 'active' ? activeZoneStatuses(check, schedules) : { State: status('neutral', state) };
  return card(zone, promoted ? `${domain}, promoted` : domain, statuses, check);
}

/** @param check the latest run of `etcd backups`, if one has finished */
export function attachedClusterCard(
  { name, host, attachedAt }: AttachedCluster,
  check: ZoneCheck | undefined,
  schedules: readonly ScheduleSummary[] | undefined,
): string {
  const { backups, problems } = (check && documentOf(check.output, 'backups/1')) ?? {};
  const unread = check ? status('warning', 'unknown', [check.output.said]) : status('neutral', 'checking…');
  const backup = backups
    ? backupStatus(
        { zone: name, createdAt: attachedAt },
        backups.find((one) => isProven(one) && !one.ofCopy) ?? null,
        schedules,
        problems,
      )
    : unread;
  return card(name, `attached on ${host}`, { 'Proven backup': backup }, check);
}

function card(
  zone: string,
  subtitle: string,
  statuses: Readonly<Record<string, Status>>,
  check: ZoneCheck | undefined,
): string {
  const all = Object.values(statuses);
  const tone = WORST_FIRST.find((one) => all.some((each) => each.tone === one)) ?? 'neutral';
  const rows = Object.entries(statuses).map(
    ([name, one]) => `<dt>${name}</dt><dd>${badge(one.tone, one.text)}</dd>`,
  );
  return [
    `<article class="card ${tone}">`,
    `<div class="title"><h3>${pageLink('zones', zone)}</h3>${muted(subtitle)}</div>`,
    `<dl>${rows.join('')}</dl>`,
    problemList(all.flatMap(({ problems }) => problems)),
    check === undefined ? '' : `<p>${muted(`Checked ${formatTime(check.at)} UTC`)}</p>`,
    '</article>',
  ].join('\n');
}

const status = (tone: Tone, text: string, problems: readonly string[] = []): Status => ({
  tone,
  text,
  problems,
});

function activeZoneStatuses(
  check: ZoneCheck | undefined,
  schedules: readonly ScheduleSummary[] | undefined,
): Readonly<Record<string, Status>> {
  if (check === undefined) return { Health: status('neutral', 'checking…') };
  const shown = documentOf(check.output, 'zone/1');
  if (shown === undefined) return { Health: status('warning', 'unknown', [check.output.said]) };
  return {
    Health: healthStatus(shown),
    'Proven backup':
      shown.retention === undefined
        ? status('warning', 'unknown')
        : backupStatus(shown, shown.backups.proven, schedules, shown.backupProblems),
    Certificates: certificateStatus(shown.certificates),
  };
}

const HEALTH_TONES = { healthy: 'good', unhealthy: 'bad', unknown: 'warning' } as const;

const healthStatus = ({ health = 'unknown', problems = [], unseen }: ShownZone): Status =>
  status(HEALTH_TONES[health], health, [
    ...problems,
    ...unseen.map(({ what, because }) => `cannot read ${what}: ${because}`),
  ]);

function backupStatus(
  zone: Pick<ShownZone, 'zone' | 'createdAt'>,
  proven: ShownZone['backups']['proven'],
  schedules: readonly ScheduleSummary[] | undefined,
  problems: ShownZone['backupProblems'] = [],
): Status {
  if (problems.length > 0)
    return status(
      'bad',
      'open problem',
      problems.map(({ text }) => text),
    );
  // An older backup belongs to an earlier zone with the same name.
  const own = proven !== null && proven.startedAt >= zone.createdAt ? [proven] : [];
  const schedule = schedules?.find(({ id }) => id === backupScheduleId(zone.zone));
  const warnings =
    schedules === undefined
      ? ['cannot read the backup schedule']
      : backupWarnings(zone, schedule, own, Date.now());
  const [newest] = own;
  if (newest === undefined) return status('warning', 'none', warnings);
  const age = formatDuration(Date.now() - Date.parse(newest.startedAt));
  return status(warnings.length > 0 ? 'warning' : 'good', `${age} old`, warnings);
}

function certificateStatus(certificates: ZoneCertificates | undefined): Status {
  const first = certificates?.earliest[0];
  if (certificates === undefined || first === undefined) return status('warning', 'unknown');
  const expired = expiryProblems(certificates, 'expired');
  // The zone's health already lists the expired certificates.
  if (expired.length > 0) return status('bad', 'expired');
  const { length } = certificates.unchecked;
  const problems = [
    ...expiryProblems(certificates, 'expiring'),
    ...(length > 0 ? [`some certificates could not be read: ${certificates.unchecked[0]}`] : []),
  ];
  const days = Math.floor((Date.parse(first.expiresAt) - Date.now()) / DAY);
  return status(
    problems.length > 0 ? 'warning' : 'good',
    `${days} ${days === 1 ? 'day' : 'days'} left`,
    problems,
  );
}

function problemList(problems: readonly string[]): string {
  if (problems.length === 0) return '';
  const more = problems.length - MOST_PROBLEMS;
  const lines = [...problems.slice(0, MOST_PROBLEMS), ...(more > 0 ? [`and ${more} more`] : [])];
  return `<ul>${lines.map((line) => `<li>${escapeXml(line)}</li>`).join('')}</ul>`;
}
