/** Pages for people who would rather look than type: each shows what commands print, and changes nothing. */
import { moment } from '../../domain/text/time.ts';
import { pageOf } from '../pictures/page.ts';
import { escaped } from '../pictures/svg.ts';
import { drawZone } from '../pictures/zone.ts';
import type { Document, Documents } from '../terminal/documents.ts';

/** What a command gives. */
export interface Answer {
  readonly document: Document | undefined;
  readonly text: string;
  /** What it said on the way, also why it failed. */
  readonly said: string;
}
export type Ask = (...args: readonly string[]) => Promise<Answer>;

/** The page of a path; `undefined` where there is none. */
export async function pageAt(path: string, ask: Ask): Promise<string | undefined> {
  const [, noun = '', name = ''] = /^\/(?:(zones|operations)\/([^/]+))?$/.exec(path) ?? [undefined, 'none'];
  if (noun === 'none') return undefined;
  if (noun === '') return home(ask);
  const wanted = decodeURIComponent(name);
  return noun === 'zones' ? zonePage(wanted, ask) : operationPage(wanted, ask);
}

async function home(ask: Ask): Promise<string> {
  const [zones, open, past] = await Promise.all([
    ask('zone', 'list'),
    ask('op', 'list'),
    ask('op', 'list', '--since', '24h'),
  ]);
  return page('zonewright', [
    heading('Zones'),
    listOr<'zones/1'>(zones, 'zones/1', (found) =>
      tableOf(
        ['zone', 'state', 'domain', 'changed (UTC)'],
        found.zones.map((one) => [
          link('zones', one.zone),
          ...[one.state, one.domain, moment(one.updatedAt)].map(escaped),
        ]),
      ),
    ),
    heading('At work'),
    listOr<'operations/1'>(open, 'operations/1', operationsTable),
    heading('Ended in the last 24 hours'),
    listOr<'operations/1'>(past, 'operations/1', ({ operations }) =>
      operationsTable({ operations: operations.filter(({ endedAt }) => endedAt !== undefined) }),
    ),
  ]);
}

async function zonePage(zone: string, ask: Ask): Promise<string> {
  const [shown, backups] = await Promise.all([
    ask('zone', 'show', '--', zone),
    ask('etcd', 'backups', '--', zone),
  ]);
  const picture = listOr<'zone/1'>(shown, 'zone/1', (found) => drawZone(found, found));
  return page(
    zone,
    [picture, heading('How it is'), words(shown), heading('Backups'), words(backups)],
    ZONE_REFRESH_SECONDS,
  );
}

async function operationPage(operation: string, ask: Ask): Promise<string> {
  const [picture, text] = await Promise.all([
    ask('op', 'show', '--timeline=svg', '--', operation),
    ask('op', 'explain', '--', operation),
  ]);
  return page(operation, [words(text), picture.text]);
}

const page = (title: string, parts: readonly string[], seconds = REFRESH_SECONDS): string =>
  pageOf(title, ['<p><a href="/">zonewright</a></p>', ...parts].join('\n'), seconds);
const REFRESH_SECONDS = 15;
/** Somebody inside the zone is asked each time. */
const ZONE_REFRESH_SECONDS = 60;

const heading = (title: string): string => `<h2>${escaped(title)}</h2>`;
const words = ({ text, said }: Answer): string => `<pre>${escaped(text || said)}</pre>`;
const link = (noun: 'zones' | 'operations', name: string): string =>
  `<a href="/${noun}/${encodeURIComponent(name)}">${escaped(name)}</a>`;

/** A document as `show` has it; what the command says where it gives another. */
function listOr<F extends keyof Documents>(
  answer: Answer,
  format: F,
  show: (document: Documents[F]) => string,
): string {
  const { document } = answer;
  return document?.format === format ? show(document as unknown as Documents[F]) : words(answer);
}

const operationsTable = ({ operations }: Pick<Documents['operations/1'], 'operations'>): string =>
  tableOf(
    ['operation', 'type', 'zone', 'state', 'started (UTC)', 'by', 'says'],
    operations.map((one) => [
      link('operations', one.operation),
      ...[one.type, one.zone ?? '', one.state, moment(one.startedAt), one.actor ?? ''].map(escaped),
      escaped(one.headline ?? ''),
    ]),
  );

/** @param rows cells as HTML */
function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '<p>None</p>';
  const line = (cells: readonly string[], tag: string) =>
    `<tr>${cells.map((cell) => `<${tag}>${cell}</${tag}>`).join('')}</tr>`;
  return `<table>\n${[line(head, 'th'), ...rows.map((row) => line(row, 'td'))].join('\n')}\n</table>`;
}
