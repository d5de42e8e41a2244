/** Log lines of machines and services, and the filters that users apply to them. */

export interface LogLine {
  /** The source: `web@7`, `web@7/redis`, `kubelet` on one machine, or `worker-2/kubelet` in a whole zone. */
  readonly from: string;
  /** The timestamp, in UTC. */
  readonly at: string;
  readonly text: string;
}

export interface LogFilter {
  /** Keep streaming new lines until cancelled. */
  readonly follow?: true;
  /** Show only lines that are at most this many milliseconds old. */
  readonly since?: number;
  /** Show only this many of the most recent lines. */
  readonly tail?: number;
  /** A regular expression that lines match. */
  readonly grep?: string;
}

/** The number of lines to show if no filter is given. */
const DEFAULT_TAIL = 100;

/** @returns how many of the most recent lines to show; `undefined` for all */
export const tailLength = ({ tail, since, grep }: LogFilter): number | undefined =>
  tail ?? (since === undefined && grep === undefined ? DEFAULT_TAIL : undefined);

/**
 * The pattern of `--grep` as a JavaScript expression. journalctl (PCRE2) and VictoriaLogs (RE2) take flags at the start
 * of a pattern, as in `(?i)error`; JavaScript takes them separately.
 *
 * @throws {SyntaxError} if it is not a regular expression
 */
export function grepExpression(pattern: string): RegExp {
  const [prefix = ''] = /^(\(\?[ims]+\))+/.exec(pattern) ?? [];
  return new RegExp(pattern.slice(prefix.length), [...new Set(prefix.match(/[ims]/g))].join(''));
}
