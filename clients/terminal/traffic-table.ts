/** Draws the instances, traffic and errors of the versions that a roll moves between. */
import { formatErrorRate } from '../../domain/services/health/error-rates.ts';
import type { TrafficReading, VersionTraffic } from '../../domain/services/health/traffic-reading.ts';
import { cutToColumns } from '../../planning/text/columns.ts';
import { formatTable } from '../../planning/text/table.ts';
import type { StepTreeOptions } from './progress-tree.ts';

const HEAD = ['service', 'version', 'instances', 'weight', 'traffic', 'errors'];
/** The head, a blank line above and below, and the line that counts omitted services. */
const OTHER_LINES = 4;

export function drawTrafficTable(
  readings: readonly TrafficReading[],
  { colors, maxLines, width = Infinity }: StepTreeOptions,
): string[] {
  const shown = readings.slice(0, Math.max(0, Math.floor((maxLines - OTHER_LINES) / 2)));
  if (shown.length === 0) return [];
  const [head = '', ...rows] = formatTable(HEAD, shown.flatMap(rowsOf), Infinity)
    .split('\n')
    .map((line) => cutToColumns(line, width));
  const versions = shown.flatMap(({ old, next }) => [old, next]);
  const omitted = readings.length - shown.length;
  return [
    '',
    colors.dim(head),
    ...rows.map((row, at) => (versions[at]?.count?.failed ? colors.red(row) : row)),
    ...(omitted > 0 ? [colors.dim(`… ${omitted} more`)] : []),
    '',
  ];
}

function rowsOf({ service, old, next }: TrafficReading): string[][] {
  const row = (name: string, { instances, weight, recentRequests, count }: VersionTraffic): string[] => [
    service,
    name,
    String(instances),
    formatShare(weight, old.weight + next.weight),
    formatShare(recentRequests, old.recentRequests + next.recentRequests),
    count?.requests ? formatErrorRate(count) : '-',
  ];
  return [row('old', old), row('new', next)];
}

const formatShare = (part: number, whole: number): string =>
  whole === 0 ? '-' : `${Math.round((100 * part) / whole)}%`;
