import type { OperationActors } from './approvals/actors.ts';
import { formatUserIdentity } from './text/actors.ts';
import { zoneFileLines, type DnsRecord } from './resources/dns-records.ts';
import type { OperationState } from './operations/states.ts';

/** Something that an operation is waiting for. Times are ISO 8601, UTC. */
export interface OperationWait {
  readonly what: string;
  readonly since: string;
  readonly until?: string;
  /** What the operation does when the deadline `until` passes. */
  readonly then?: string;
  /** DNS records that the user must add before the deadline. */
  readonly toAdd?: readonly DnsRecord[];
  /** The id of the child operation that is awaited. */
  readonly child?: string;
}

/** A question from an operation to the user. */
export interface OperationQuestion {
  readonly id: string;
  readonly text: string;
  readonly choices: readonly string[];
  readonly default: string;
  readonly askedAt: string;
  readonly deadline: string;
}

export interface AnsweredQuestion {
  readonly question: string;
  readonly choice: string;
  readonly actor: string;
  /** The actor's display name, if the actor is an id. */
  readonly actorName?: string;
  readonly reason: string;
  readonly at: string;
  /** Present if the actor's identity was verified. */
  readonly verified?: true;
}

/** A signal that the operation did not apply. A signal has no response, so the operation shows the reason. */
export interface RefusedSignal {
  readonly signal: string;
  readonly reason: string;
  readonly at: string;
}

export interface StepView {
  readonly step: string;
  readonly summary: string;
  readonly state: 'waiting' | 'running' | 'done' | 'failed' | 'undoing' | 'undone' | 'left';
  readonly startedAt?: string;
  readonly endedAt?: string;
  /** The id of the resource that the step created. */
  readonly made?: string;
  readonly error?: string;
}

/** An activity that has failed and is being retried automatically. */
export interface ActivityRetry {
  /** The Temporal activity type, such as `vpc.create`. */
  readonly activity: string;
  /** The number of the current or next attempt. */
  readonly attempt: number;
  /** The type and message of the last failure. */
  readonly type: string;
  readonly error: string;
  /** The time at which the activity was scheduled. */
  readonly since?: string;
  /** The time at which Temporal stops retrying the activity; absent if the activity has no deadline. */
  readonly until?: string;
  /** The time of the next attempt; absent while an attempt is running. */
  readonly next?: string;
}

/** The result of the `explain` query: what the operation waits for, until when, and what the user can do. */
export interface Explanation extends OperationActors {
  readonly operation: string;
  readonly type: string;
  readonly actor: string;
  /** The actor's display name, if the actor is an id. */
  readonly actorName?: string;
  readonly reason: string;
  readonly zone?: string;
  readonly startedAt: string;
  readonly state: OperationState;
  readonly headline: string;
  readonly waits: readonly OperationWait[];
  /** Progress reported by running activities. The client adds it from Temporal. */
  readonly progress?: readonly string[];
  /** Activities that are being retried. The client adds them from Temporal. */
  readonly retries?: readonly ActivityRetry[];
  readonly question?: OperationQuestion;
  /** The plan that `question` asks to approve. Absent if it is too long. */
  readonly plan?: string;
  readonly paused?: {
    readonly by: string;
    readonly byName?: string;
    readonly since: string;
    readonly reason: string;
  };
  /** Why the operation can no longer be aborted; absent before its commit point. */
  readonly noReturn?: string;
  readonly youCan: readonly string[];
  readonly decisions: readonly AnsweredQuestion[];
}

/** The result of the `progress` query. */
export interface OperationProgress {
  readonly state: OperationState;
  readonly startedAt: string;
  readonly steps: readonly StepView[];
}

/** The status that one run of an operation passes to the next at continue-as-new. */
export interface ContinueAsNewStatus {
  readonly steps: readonly StepView[];
  readonly decisions: readonly AnsweredQuestion[];
  readonly questions: number;
}

export const pausedByUser = ({ by, byName }: NonNullable<Explanation['paused']>) => ({
  actor: by,
  ...(byName === undefined ? {} : { actorName: byName }),
});
export const formatPausedBy = (paused: NonNullable<Explanation['paused']>): string =>
  formatUserIdentity(pausedByUser(paused));

/**
 * An operation rewrites its memo when this text changes, so adding or removing a field here breaks the replay of recorded
 * histories. No user sees it: the sentences that explain an operation are in `operations/notices.ts`.
 */
export function memoFingerprint(explanation: Explanation): string {
  const lines = [`**${explanation.state}** — ${explanation.headline}`];
  // oxlint-disable-next-line no-restricted-properties -- this `then` is text
  for (const { what, since, until, then, toAdd = [] } of explanation.waits) {
    lines.push(
      `- waits for ${what}, since ${since}${until ? `, until ${until}` : ''}${then ? `; then ${then}` : ''}`,
      ...(toAdd.length === 0 ? [] : [`\`\`\`\n${toAdd.flatMap(zoneFileLines).join('\n')}\n\`\`\``]),
    );
  }
  const { question, paused } = explanation;
  if (paused)
    lines.push(
      `- paused by ${formatPausedBy(paused)} at ${paused.since}${paused.reason ? `: ${paused.reason}` : ''}`,
    );
  if (question) {
    const text = explanation.headline.includes(question.text) ? '' : `asks: ${question.text} — `;
    lines.push(
      `- ${text}answers: ${question.choices.join(', ')}; default at ${question.deadline}: ${question.default}`,
    );
  }
  if (explanation.noReturn !== undefined) lines.push(`- cannot be undone any more: ${explanation.noReturn}`);
  if (explanation.youCan.length > 0) lines.push(`- you can: ${explanation.youCan.join(', ')}`);
  return lines.join('\n\n');
}
