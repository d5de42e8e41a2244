/** Renders operations: a card for each blocked one, and a table for the others. */
import { formatDuration } from '../../domain/durations.ts';
import { linesOf } from '../../domain/operations/notices.ts';
import { formatTime } from '../../domain/text/time.ts';
import { escapeXml } from '../pictures/svg.ts';
import type { Documents } from '../terminal/documents.ts';
import { formatOperationWaitLines, terminalNotices } from '../terminal/screen.ts';
import { anchor, badge, muted, NONE, pageLink, type Tone } from './html.ts';

export type ListedOperation = Documents['operations/1']['operations'][number];
type Explained = Pick<Documents['explanation/1'], 'explanation' | 'unpolled'>;

/**
 * @param explained adds the waits, last checks, deadlines and choices to the operation's one-line status
 * @param temporalUrl the operation's page in the Temporal UI
 */
export function blockedOperationCard(
  operation: ListedOperation,
  explained: Explained | undefined,
  temporalUrl: string | undefined,
): string {
  const { type, zone, actor, startedAt } = operation;
  const headline = explained?.explanation.headline ?? operation.headline ?? '';
  const details = explained === undefined ? [] : detailLines(explained);
  const age = formatDuration(Date.now() - Date.parse(startedAt));
  const about = `${type}${zone ? ` in ${zone}` : ''}, started ${age} ago${actor ? ` by ${actor}` : ''}`;
  return [
    '<article class="card blocked bad">',
    `<div class="title"><h3>${pageLink('operations', operation.operation)}</h3>${muted(about)}</div>`,
    `<p class="reason"><strong>${escapeXml(headline)}</strong></p>`,
    ...details.filter((line) => line !== headline).map((line) => `<p class="reason">${escapeXml(line)}</p>`),
    ...(temporalUrl === undefined ? [] : [`<p>${anchor(temporalUrl, 'Open in the Temporal UI')}</p>`]),
    '</article>',
  ].join('\n');
}

function detailLines({ explanation, unpolled }: Explained): string[] {
  const { controls, workers } = terminalNotices(explanation, unpolled);
  return [...formatOperationWaitLines(explanation), ...linesOf(controls, workers)];
}

const STATE_TONES: Readonly<Record<string, Tone>> = {
  done: 'good',
  running: 'good',
  undoing: 'warning',
  aborted: 'warning',
  cancelled: 'warning',
  failed: 'bad',
  terminated: 'bad',
  'timed out': 'bad',
};

const COLUMNS = ['operation', 'state', 'type', 'zone', 'started (UTC)', 'by', 'status'];

export function operationsTable(operations: readonly ListedOperation[]): string {
  if (operations.length === 0) return NONE;
  const rows = operations.map(({ operation, state, type, zone = '', startedAt, actor = '', headline = '' }) =>
    tableRow('td', [
      pageLink('operations', operation),
      badge(STATE_TONES[state] ?? 'neutral', state),
      ...[type, zone, formatTime(startedAt), actor, headline].map(escapeXml),
    ]),
  );
  return `<table><thead>${tableRow('th', COLUMNS)}</thead><tbody>\n${rows.join('\n')}\n</tbody></table>`;
}

const tableRow = (tag: 'th' | 'td', cells: readonly string[]): string =>
  `<tr>${cells.map((cell) => `<${tag}>${cell}</${tag}>`).join('')}</tr>`;
