import { z } from 'zod';
import { personName } from './text/people.ts';
import { zoneFileLines, type DnsRecord } from './resources/dns-records.ts';
import type { OperationState } from './operations/states.ts';
import { escapeMarkdown } from './text/markdown.ts';

/** Something that an operation waits for, as `explain` says it. Times are ISO 8601, UTC. */
export interface Wait {
  readonly what: string;
  readonly since: string;
  readonly until?: string;
  /** What happens at `until`. */
  readonly then?: string;
  /** DNS records that somebody has to add until then. */
  readonly toAdd?: readonly DnsRecord[];
}

/** What an operation asks a person. */
export interface Question {
  readonly id: string;
  readonly text: string;
  readonly choices: readonly string[];
  readonly default: string;
  readonly askedAt: string;
  readonly deadline: string;
}

export interface Decision {
  readonly question: string;
  readonly choice: string;
  readonly actor: string;
  /** How the actor is called, where the actor is an id. */
  readonly actorName?: string;
  readonly reason: string;
  readonly at: string;
}

export interface StepView {
  readonly step: string;
  readonly summary: string;
  readonly state: 'waiting' | 'running' | 'done' | 'failed' | 'undoing' | 'undone' | 'left';
  readonly startedAt?: string;
  readonly endedAt?: string;
  /** Id of what the step made. */
  readonly made?: string;
  readonly error?: string;
}

/** An activity that has failed and is tried again by itself. */
export interface Retry {
  /** As Temporal calls it: `vpc.create`. */
  readonly activity: string;
  /** Which attempt is under way, or comes next. */
  readonly attempt: number;
  /** Why the last one failed: type and message. */
  readonly type: string;
  readonly error: string;
  /** When it was asked for, and until when it is tried, where that is limited. */
  readonly since?: string;
  readonly until?: string;
  /** When it is tried again; absent while it is tried. */
  readonly next?: string;
}

/** Answer of the query `explain`: why it waits, since and until when, what then, what a person can do. */
export interface Explanation {
  readonly operation: string;
  readonly type: string;
  readonly actor: string;
  /** How the actor is called, where the actor is an id. */
  readonly actorName?: string;
  readonly reason: string;
  readonly zone?: string;
  readonly startedAt: string;
  readonly state: OperationState;
  readonly headline: string;
  readonly waits: readonly Wait[];
  /** How far what it waits for says that it is; only a client that asks Temporal learns that. */
  readonly progress?: readonly string[];
  /** What of it fails at this moment and is tried again; likewise. */
  readonly retries?: readonly Retry[];
  readonly question?: Question;
  readonly paused?: {
    readonly by: string;
    readonly byName?: string;
    readonly since: string;
    readonly reason: string;
  };
  /** Why it can be aborted no more; absent as long as an abort undoes everything. */
  readonly noReturn?: string;
  readonly youCan: readonly string[];
  readonly decisions: readonly Decision[];
}

/** Answer of the query `progress`. */
export interface Progress {
  readonly state: OperationState;
  readonly startedAt: string;
  readonly steps: readonly StepView[];
}

/** What a run of an operation leaves of its account, for the next run to go on with. */
export interface Past {
  readonly steps: readonly StepView[];
  readonly decisions: readonly Decision[];
  readonly questions: number;
}

export const controlArgs = z.strictObject({
  actor: z.string().min(1),
  actorName: z.string().min(1).optional(),
  reason: z.string().default(''),
});
export const decideArgs = controlArgs.extend({ question: z.string(), choice: z.string() });

export const whoPaused = ({ by, byName }: NonNullable<Explanation['paused']>) => ({
  actor: by,
  ...(byName === undefined ? {} : { actorName: byName }),
});
export const pausedBy = (paused: NonNullable<Explanation['paused']>): string => personName(whoPaused(paused));

/**
 * The explanation as Markdown, for the Temporal UI's details.
 *
 * @param escape applied to all text that a user or another program may have written
 */
export function explanationText(
  explanation: Explanation,
  escape: (text: string) => string = escapeMarkdown,
): string {
  const lines = [`**${explanation.state}** — ${escape(explanation.headline)}`];
  for (const { what, since, until, then, toAdd = [] } of explanation.waits) {
    lines.push(
      `- waits for ${escape(what)}, since ${since}${until ? `, until ${until}` : ''}${then ? `; then ${escape(then)}` : ''}`,
      ...(toAdd.length === 0 ? [] : [`\`\`\`\n${toAdd.flatMap(zoneFileLines).join('\n')}\n\`\`\``]),
    );
  }
  const { question, paused } = explanation;
  if (paused)
    lines.push(
      `- paused by ${escape(pausedBy(paused))} at ${paused.since}${paused.reason ? `: ${escape(paused.reason)}` : ''}`,
    );
  if (question) {
    // The headline may have its text already; the Temporal UI shows but the first lines.
    const text = explanation.headline.includes(question.text) ? '' : `asks: ${escape(question.text)} — `;
    lines.push(
      `- ${text}answers: ${question.choices.join(', ')}; without one at ${question.deadline}: ${question.default}`,
    );
  }
  if (explanation.noReturn !== undefined)
    lines.push(`- cannot be aborted any more: ${escape(explanation.noReturn)}`);
  if (explanation.youCan.length > 0) lines.push(`- you can: ${explanation.youCan.join(', ')}`);
  // The Temporal UI runs lines together that no empty one parts.
  return lines.join('\n\n');
}
