/**
 * Reads the comments and quotes that users write in `docker_options` and `args`. It rewrites the file's text instead of
 * changing how a service is parsed, so stored services and the plans of earlier releases keep their meaning.
 */
import type { InputIssue } from '../../errors.ts';
import { DOCKER_OPTION_NAMES } from './docker-translations.ts';
import { splitShellWords } from './shell-words.ts';

export interface CommandLineFindings {
  readonly issues: InputIssue[];
  /** Warnings about text that can be read in two ways. */
  readonly notes: string[];
}

const fieldsOf = (value: unknown): Record<string, unknown> =>
  typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};

/** Rewrites the containers of unvalidated services in place. */
export function normalizeCommandLines(services: unknown): CommandLineFindings {
  const findings: CommandLineFindings = { issues: [], notes: [] };
  for (const [name, service] of Object.entries(fieldsOf(services))) {
    const { containers } = fieldsOf(service);
    for (const [at, container] of (Array.isArray(containers) ? containers : []).map(fieldsOf).entries()) {
      const { args, docker_options: options } = container;
      const path = `${name}.containers[${at}].docker_options`;
      if (typeof args === 'string') container['args'] = withoutCommentLines(args);
      if (typeof options === 'string') container['docker_options'] = withoutComments(options, path, findings);
      else if (Array.isArray(options))
        container['docker_options'] = options.flatMap((entry: unknown, index) =>
          typeof entry === 'string' ? normalizeEntry(entry, `${path}[${index}]`, findings) : [entry],
        );
    }
  }
  return findings;
}

/** An escaped character, a quoted part, or a comment, which is captured. */
const QUOTED_OR_COMMENT = /\\.|'[^']*'|"(?:\\.|[^"\\])*"|(?<=^|\s)(#[^\n]*)/gs;

const isMultiLine = (text: string): boolean => text.trim().includes('\n');
const startsLine = (text: string, at: number): boolean =>
  text.slice(text.lastIndexOf('\n', at) + 1, at).trim() === '';

/** In `args`, `#` is text, as in `--channel #general`. Only a whole line of a block can be commented out. */
function withoutCommentLines(args: string): string {
  if (!isMultiLine(args)) return args;
  return args.replace(QUOTED_OR_COMMENT, (part: string, comment: string | undefined, at: number) =>
    comment !== undefined && /^#+([\s-]|$)/.test(comment) && startsLine(args, at) ? '' : part,
  );
}

/** Removes comments as `sh` does. YAML joins the lines of a `>` block, where a comment would hide all later options. */
function withoutComments(options: string, path: string, { issues }: CommandLineFindings): string {
  const isBlock = isMultiLine(options);
  return options.replace(QUOTED_OR_COMMENT, (part: string, comment: string | undefined, at: number) => {
    if (comment === undefined) return part;
    const hidesMore = /\s--?[a-z]/i.test(comment.replace(/^#+\s*/, ''));
    if (hidesMore && !(isBlock && startsLine(options, at))) {
      const expected =
        'a comment on a line of its own in a "|" block: it is unclear which options this one hides';
      issues.push({ path, value: comment, expected });
    }
    return '';
  });
}

/** An option whose attached value, or the part after `NAME=`, is in quotes, up to the end or the next option. */
const QUOTED_VALUE = /^(--[a-z-]+=|-[a-z]=?)([\w./-]+=)?('[^']*'|"(\\.|[^"\\])*")(\s*$|\s+(-|#))/s;
/** The options whose value is free text, which can contain what looks like another option. */
const FREE_TEXT = ['--annotation', '--env', '--health-cmd', '-e'];

/**
 * A list entry such as `--env=A=hello world` is one argument. It is split as a shell would split it only if its value is
 * quoted, or if it clearly has several options.
 */
function normalizeEntry(entry: string, path: string, findings: CommandLineFindings): string[] {
  if (/^--?[\w-]+\s/.test(entry)) return [withoutComments(entry, path, findings)];
  const [flag] = /^(--[a-z-]+(?==)|-[a-z])/.exec(entry) ?? [];
  if (flag === undefined) return [entry];
  const [, second = ''] = entry.split(/\s+/);
  const hasSeveral = FREE_TEXT.includes(flag) ? second.startsWith(`${flag}=`) : /^--?[a-z]/.test(second);
  if (QUOTED_VALUE.test(entry) || hasSeveral)
    return splitShellWords(withoutComments(entry, path, findings)) ?? [entry];
  if (second === '-e' || DOCKER_OPTION_NAMES.has(/^--([a-z-]+)/.exec(second)?.[1] ?? ''))
    findings.notes.push(
      `${path} is read as one option, whose value includes "${second.replace(/=.*/, '')}"; put the value in quotes, or each option in its own entry`,
    );
  return [entry];
}
