/** What machines and services write, and which of it a person asks for. */

export interface LogLine {
  /** Who wrote it: `web@7`, `web@7/redis`, a machine's `kubelet`; of a whole zone `worker-2/kubelet`. */
  readonly from: string;
  /** When, in UTC. */
  readonly at: string;
  readonly text: string;
}

export interface LogFilter {
  /** Also what comes, until it is ended. */
  readonly follow?: true;
  /** Of this many milliseconds. */
  readonly since?: number;
  /** Last lines of what is there. */
  readonly tail?: number;
  /** A regular expression that lines match. */
  readonly grep?: string;
}

/** Lines that are shown of what is there, when nothing says which are wanted. */
const LAST = 100;

/** @returns how many lines of what is there are wanted, the last ones; undefined for all */
export const lastLines = ({ tail, since, grep }: LogFilter): number | undefined =>
  tail ?? (since === undefined && grep === undefined ? LAST : undefined);

/**
 * The pattern of `--grep` as a JavaScript expression. journalctl (PCRE2) and VictoriaLogs (RE2) take flags at the start of a
 * pattern, as in `(?i)error`; JavaScript takes them separately.
 *
 * @throws {SyntaxError} if it is not a regular expression
 */
export function grepExpression(pattern: string): RegExp {
  const [prefix = ''] = /^(\(\?[ims]+\))+/.exec(pattern) ?? [];
  return new RegExp(pattern.slice(prefix.length), [...new Set(prefix.match(/[ims]/g))].join(''));
}
