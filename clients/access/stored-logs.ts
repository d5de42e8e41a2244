/** Queries the logs that a monitored zone's border stores in VictoriaLogs, also for removed machines and services. */
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { ClientError } from '../../connections/errors.ts';
import { tailLength, type LogLine, type LogFilter } from '../../domain/logs/logs.ts';
import { requiredSubstrings } from '../../domain/logs/required-text.ts';
import { POD_LOGS_DIR } from '../../domain/machines/logs.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { readStreamLines } from './lines.ts';

/** Selects the logs of a machine's units, of a service's instances, or of the whole zone. */
export type LogSource =
  | { readonly machine: string; readonly unit?: string | undefined }
  | {
      readonly service: string;
      readonly instance?: number | undefined;
      readonly deployment?: { readonly namespace: string; readonly name: string } | undefined;
    }
  | 'all';

/**
 * Queries VictoriaLogs and passes each matching line to `onLine`.
 *
 * @param address address of VictoriaLogs, e.g. `127.0.0.1:16003`
 * @param machines machine names by instance id; if given, each line names its machine
 * @throws {ClientError} if VictoriaLogs rejects the query
 */
export async function streamStoredLogs(
  address: string,
  {
    whose: source,
    wish: filter,
    machines,
  }: { whose: LogSource; wish: LogFilter; machines?: ReadonlyMap<string, string> },
  onLine: (line: LogLine) => void,
  signal: AbortSignal,
): Promise<void> {
  try {
    const response = await httpGet(`http://${address}/select/logsql/${pathOf(source, filter)}`, signal);
    if (response.statusCode !== 200)
      throw new ClientError('usage', `Cannot search the logs: ${(await text(response)).trim()}`);
    for await (const line of readStreamLines(response)) onLine(lineOf(JSON.parse(line) as Row, machines));
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

async function httpGet(url: string, signal: AbortSignal): Promise<IncomingMessage> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  get(url, { signal }, resolve).on('error', reject);
  return promise;
}

/** Builds the request path for VictoriaLogs: https://docs.victoriametrics.com/victorialogs/querying/#http-api */
function pathOf(source: LogSource, filter: LogFilter): string {
  const query = queryOf(source, filter);
  const since = filter.since === undefined ? undefined : `${Math.ceil(filter.since / 1_000)}s`;
  if (filter.follow) return `tail?${new URLSearchParams({ query, start_offset: since ?? '1m' }).toString()}`;
  const last = tailLength(filter);
  const newest = last === undefined ? '' : ` | sort by (_time desc) limit ${last}`;
  const start = since === undefined ? {} : { start: `-${since}` };
  return `query?${new URLSearchParams({ ...start, query: query + newest }).toString()}`;
}

/** Strips the CRI prefix (time, stream and partial-line flag) from container lines such as `…Z stdout F hello`. */
const STRIP_CRI_PREFIX = 'extract if (file:*) "<at> <_> <_> <_msg>"';

/** Builds the LogsQL query: https://docs.victoriametrics.com/victorialogs/logsql/ */
function queryOf(source: LogSource, { grep }: LogFilter): string {
  const fields = 'fields _time, _stream_id, at, file, _HOSTNAME, SYSLOG_IDENTIFIER, _msg';
  if (grep === undefined) return [streamsOf(source), STRIP_CRI_PREFIX, fields].join(' | ');
  const matches = `_msg:~${JSON.stringify(grep)}`;
  // Filter before stripping the prefix, which is faster. Not possible for a pattern anchored to the start of the line.
  const wanted = /\^|\\A/.test(grep) ? [] : [`filter ${matches}`];
  const steps = [...withNeededText(grep), ...wanted, STRIP_CRI_PREFIX, `filter ${matches}`, fields];
  return [streamsOf(source), ...steps].join(' | ');
}

/**
 * Returns LogsQL filters for the literal text that every match of the pattern contains. They are ten times faster than
 * the regular expression, so they run first.
 */
function withNeededText(grep: string): readonly string[] {
  const ignoresCase = grep.startsWith('(?i)');
  const needed = requiredSubstrings(ignoresCase ? grep.slice(4) : grep);
  if (needed.length === 0) return [];
  const contains = ignoresCase
    ? (text: string) => `lower:*${JSON.stringify(inLowerCase(text))}*`
    : (text: string) => `_msg:*${JSON.stringify(text)}*`;
  const found = `filter ${needed.map((texts) => `(${texts.map(contains).join(' or ')})`).join(' ')}`;
  return ignoresCase ? ['format "<lc:_msg>" as lower', found] : [found];
}

/**
 * Returns the longest part of the text, in lower case, that is safe for a case-insensitive prefilter: printable ASCII
 * without "s", because "(?i)s" also matches "ſ".
 */
const inLowerCase = (text: string): string =>
  text
    .toLowerCase()
    .split(/s|[^ -~]+/)
    .reduce((longest, part) => (part.length > longest.length ? part : longest));

function streamsOf(source: LogSource): string {
  if (source === 'all') return '*';
  if ('service' in source) {
    const { service, instance, deployment: { namespace = '[^_]+', name = service } = {} } = source;
    const numbered = `[^_]+_${service}-g[0-9]+-${instance ?? '[0-9]+'}_`;
    // The name of a Deployment's pod does not have its number.
    const pod =
      instance === undefined ? `(${numbered}|${namespace}_${name}-[a-z0-9]{6,10}-[a-z0-9]{5}_)` : numbered;
    return `{file=~${JSON.stringify(`${POD_LOGS_DIR}/${pod}.+`)}}`;
  }
  const { machine, unit } = source;
  const unitFilter = unit === undefined ? '' : ` _SYSTEMD_UNIT:~${JSON.stringify(unitPattern(unit))}`;
  return `{_HOSTNAME=~"${machine}[.].+"}${unitFilter}`;
}

/** Converts a unit name to a regex. As in journalctl, `kubelet` means `kubelet.service`, and `*` is a wildcard. */
const unitPattern = (unit: string): string => {
  const name = /\.\w+$/.test(unit) ? unit : `${unit}.service`;
  return `^${name.replaceAll('.', '[.]').replaceAll('*', '.*')}$`;
};

interface Row {
  readonly _time: string;
  readonly _msg?: string;
  /** When the container wrote the line. `_time` is when the line was collected. */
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

/** Names a line's source: `web@7` or `web@7/redis` for a service, `kube-system/coredns-x7k2` for any other pod. */
function containerOf(file: string): string {
  const [pods = '', container = ''] = file.slice(POD_LOGS_DIR.length + 1).split('/');
  const [namespace = '', pod = ''] = pods.split('_');
  const [, service, number] = /^(.+)-g\d+-(\d+)$/.exec(pod) ?? [];
  if (namespace !== SERVICES_NAMESPACE || service === undefined) return `${namespace}/${pod}`;
  return container === service ? `${service}@${number}` : `${service}@${number}/${container}`;
}
