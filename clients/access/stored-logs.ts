/** Logs as the border of a monitored zone keeps them: of all its machines and services, also of those that are gone. */
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { lastLines, type LogLine, type LogFilter } from '../../domain/logs/logs.ts';
import { neededText } from '../../domain/logs/required-text.ts';
import { POD_LOGS } from '../../domain/machines/kept-logs.ts';
import { NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { linesOf } from './lines.ts';

/** Whose lines are meant: those of a machine's units, of a service's instances, or all. */
export type Whose =
  | { readonly machine: string; readonly unit?: string | undefined }
  | { readonly service: string; readonly instance?: number | undefined }
  | 'all';

/**
 * @param address of the store, e.g. `127.0.0.1:16003`
 * @param machines names by the ids of instances; with them each line says on which it was written
 * @throws {ClientError} when the store does not understand what is looked for
 */
export async function keptLogs(
  address: string,
  { whose, wish, machines }: { whose: Whose; wish: LogFilter; machines?: ReadonlyMap<string, string> },
  heard: (line: LogLine) => void,
  signal: AbortSignal,
): Promise<void> {
  try {
    const answer = await ask(`http://${address}/select/logsql/${pathOf(whose, wish)}`, signal);
    if (answer.statusCode !== 200)
      throw new ClientError(EXIT.usage, `Cannot search the logs: ${(await text(answer)).trim()}`);
    for await (const line of linesOf(answer)) heard(lineOf(JSON.parse(line) as Row, machines));
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

async function ask(url: string, signal: AbortSignal): Promise<IncomingMessage> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  get(url, { signal }, resolve).on('error', reject);
  return promise;
}

/** https://docs.victoriametrics.com/victorialogs/querying/#http-api */
function pathOf(whose: Whose, wish: LogFilter): string {
  const query = queryOf(whose, wish);
  const since = wish.since === undefined ? undefined : `${Math.ceil(wish.since / 1_000)}s`;
  if (wish.follow) return `tail?${new URLSearchParams({ query, start_offset: since ?? '1m' }).toString()}`;
  const last = lastLines(wish);
  const newest = last === undefined ? '' : ` | sort by (_time desc) limit ${last}`;
  const start = since === undefined ? {} : { start: `-${since}` };
  return `query?${new URLSearchParams({ ...start, query: query + newest }).toString()}`;
}

/** What containers write begins with the time, the stream, and whether the line is whole: `…Z stdout F hello`. */
const WITHOUT_HEAD = 'extract if (file:*) "<at> <_> <_> <_msg>"';

/** https://docs.victoriametrics.com/victorialogs/logsql/ */
function queryOf(whose: Whose, { grep }: LogFilter): string {
  const fields = 'fields _time, _stream_id, at, file, _HOSTNAME, SYSLOG_IDENTIFIER, _msg';
  if (grep === undefined) return [streamsOf(whose), WITHOUT_HEAD, fields].join(' | ');
  const matches = `_msg:~${JSON.stringify(grep)}`;
  // Few lines match, and only those need be taken apart; but "^" is where a line begins without its head.
  const wanted = /\^|\\A/.test(grep) ? [] : [`filter ${matches}`];
  const steps = [...withNeededText(grep), ...wanted, WITHOUT_HEAD, `filter ${matches}`, fields];
  return [streamsOf(whose), ...steps].join(' | ');
}

/** Leaves few lines to a pattern, ten times as fast as the pattern itself. */
function withNeededText(grep: string): readonly string[] {
  const ofAnyCase = grep.startsWith('(?i)');
  const needed = neededText(ofAnyCase ? grep.slice(4) : grep);
  if (needed.length === 0) return [];
  const contains = ofAnyCase
    ? (text: string) => `lower:*${JSON.stringify(inLowerCase(text))}*`
    : (text: string) => `_msg:*${JSON.stringify(text)}*`;
  const found = `filter ${needed.map((texts) => `(${texts.map(contains).join(' or ')})`).join(' ')}`;
  return ofAnyCase ? ['format "<lc:_msg>" as lower', found] : [found];
}

/** The longest part that is written in one way only; "(?i)s" means "ſ", too. */
const inLowerCase = (text: string): string =>
  text
    .toLowerCase()
    .split(/s|[^ -~]+/)
    .reduce((longest, part) => (part.length > longest.length ? part : longest));

function streamsOf(whose: Whose): string {
  if (whose === 'all') return '*';
  if ('service' in whose) {
    const pod = `${NAMESPACE}_${whose.service}-g[0-9]+-${whose.instance ?? '[0-9]+'}_`;
    return `{file=~${JSON.stringify(`${POD_LOGS}/${pod}.+`)}}`;
  }
  const { machine, unit } = whose;
  const ofUnit = unit === undefined ? '' : ` _SYSTEMD_UNIT:~${JSON.stringify(unitPattern(unit))}`;
  return `{_HOSTNAME=~"${machine}[.].+"}${ofUnit}`;
}

/** As journalctl has it: `kubelet` is `kubelet.service`, and `web@*` all instances of `web`. */
const unitPattern = (unit: string): string => {
  const name = /\.\w+$/.test(unit) ? unit : `${unit}.service`;
  return `^${name.replaceAll('.', '[.]').replaceAll('*', '.*')}$`;
};

interface Row {
  readonly _time: string;
  readonly _msg?: string;
  /** When a container wrote it; `_time` is when it was read. */
  readonly at?: string;
  readonly file?: string;
  readonly _HOSTNAME?: string;
  readonly SYSLOG_IDENTIFIER?: string;
}

function lineOf(row: Row, machines: ReadonlyMap<string, string> | undefined): LogLine {
  const { _time, _msg = '', at = _time, file, _HOSTNAME: host = '', SYSLOG_IDENTIFIER: unit = '' } = row;
  if (file !== undefined) return { from: containerOf(file), at, text: _msg };
  const [id = ''] = host.split('.');
  return { from: machines === undefined ? unit : `${machines.get(id) ?? id}/${unit}`, at: _time, text: _msg };
}

/** `web@7`, `web@7/redis`; `kube-system/coredns-x7k2` of what is no service. */
function containerOf(file: string): string {
  const [pods = '', container = ''] = file.slice(POD_LOGS.length + 1).split('/');
  const [namespace = '', pod = ''] = pods.split('_');
  const [, service, number] = /^(.+)-g\d+-(\d+)$/.exec(pod) ?? [];
  if (namespace !== NAMESPACE || service === undefined) return `${namespace}/${pod}`;
  return container === service ? `${service}@${number}` : `${service}@${number}/${container}`;
}
