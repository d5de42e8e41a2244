/** The pages of the read-only dashboard. Each shows the output of CLI commands. */
import { formatTime } from '../../domain/text/time.ts';
import { htmlPage } from '../pictures/page.ts';
import { escapeXml } from '../pictures/svg.ts';
import { drawZone } from '../pictures/zone.ts';
import type { Document, Documents } from '../terminal/documents.ts';

/** The output of a CLI command. */
export interface CommandOutput {
  readonly document: Document | undefined;
  readonly text: string;
  /** The command's progress and error output. */
  readonly said: string;
}
export type CliCommandRunner = (...args: readonly string[]) => Promise<CommandOutput>;

/** Renders the page for a URL path. Returns `undefined` for an unknown path. */
export async function renderDashboardPage(path: string, run: CliCommandRunner): Promise<string | undefined> {
  const [, noun = '', name = ''] = /^\/(?:(zones|operations)\/([^/]+))?$/.exec(path) ?? [undefined, 'none'];
  if (noun === 'none') return undefined;
  if (noun === '') return home(run);
  const wanted = decodeURIComponent(name);
  return noun === 'zones' ? zonePage(wanted, run) : operationPage(wanted, run);
}

async function home(run: CliCommandRunner): Promise<string> {
  const [zones, open, past] = await Promise.all([
    run('zone', 'list'),
    run('op', 'list'),
    run('op', 'list', '--since', '24h'),
  ]);
  return page('zonewright', [
    heading('Zones'),
    renderDocument<'zones/1'>(zones, 'zones/1', (found) =>
      tableOf(
        ['zone', 'state', 'domain', 'changed (UTC)'],
        found.zones.map((one) => [
          link('zones', one.zone),
          ...[one.state, one.domain, formatTime(one.updatedAt)].map(escapeXml),
        ]),
      ),
    ),
    heading('Running operations'),
    renderDocument<'operations/1'>(open, 'operations/1', operationsTable),
    heading('Ended in the last 24 hours'),
    renderDocument<'operations/1'>(past, 'operations/1', ({ operations }) =>
      operationsTable({ operations: operations.filter(({ endedAt }) => endedAt !== undefined) }),
    ),
  ]);
}

async function zonePage(zone: string, run: CliCommandRunner): Promise<string> {
  const [shown, backups] = await Promise.all([
    run('zone', 'show', '--', zone),
    run('etcd', 'backups', '--', zone),
  ]);
  const picture = renderDocument<'zone/1'>(shown, 'zone/1', (found) => drawZone(found, found));
  return page(
    zone,
    [picture, heading('Status'), preformatted(shown), heading('Backups'), preformatted(backups)],
    ZONE_REFRESH_SECONDS,
  );
}

async function operationPage(operation: string, run: CliCommandRunner): Promise<string> {
  const [picture, text] = await Promise.all([
    run('op', 'show', '--timeline=svg', '--', operation),
    run('op', 'explain', '--', operation),
  ]);
  return page(operation, [preformatted(text), picture.text]);
}

const page = (title: string, parts: readonly string[], seconds = REFRESH_SECONDS): string =>
  htmlPage(title, ['<p><a href="/">zonewright</a></p>', ...parts].join('\n'), seconds);
const REFRESH_SECONDS = 15;
/** Zone pages reload less often than other pages, because each reload queries the zone's Temporal worker. */
const ZONE_REFRESH_SECONDS = 60;

const heading = (title: string): string => `<h2>${escapeXml(title)}</h2>`;
const preformatted = ({ text, said }: CommandOutput): string => `<pre>${escapeXml(text || said)}</pre>`;
const link = (noun: 'zones' | 'operations', name: string): string =>
  `<a href="/${noun}/${encodeURIComponent(name)}">${escapeXml(name)}</a>`;

/** Renders the command's document with `show` if it has the expected format, and the command's text otherwise. */
function renderDocument<F extends keyof Documents>(
  output: CommandOutput,
  format: F,
  show: (document: Documents[F]) => string,
): string {
  const { document } = output;
  return document?.format === format ? show(document as unknown as Documents[F]) : preformatted(output);
}

const operationsTable = ({ operations }: Pick<Documents['operations/1'], 'operations'>): string =>
  tableOf(
    ['operation', 'type', 'zone', 'state', 'started (UTC)', 'by', 'status'],
    operations.map((one) => [
      link('operations', one.operation),
      ...[one.type, one.zone ?? '', one.state, formatTime(one.startedAt), one.actor ?? ''].map(escapeXml),
      escapeXml(one.headline ?? ''),
    ]),
  );

/** Renders an HTML table. @param rows the cells, which must already be HTML */
function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '<p>None</p>';
  const line = (cells: readonly string[], tag: string) =>
    `<tr>${cells.map((cell) => `<${tag}>${cell}</${tag}>`).join('')}</tr>`;
  return `<table>\n${[line(head, 'th'), ...rows.map((row) => line(row, 'td'))].join('\n')}\n</table>`;
}
