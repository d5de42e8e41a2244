/** The activity through which an operation learns why its own waits do not end. The `keeper` worker runs it. */
import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import {
  describeDecoded,
  operationStatusFromMemo,
  readChildStatuses,
  withPendingWork,
} from '../connections/pending-work.ts';
import { unpolledActivityQueues } from '../connections/pollers.ts';
import { NotYet } from '../domain/errors.ts';
import { sha256Hex } from '../domain/hash.ts';
import {
  CAUSE_WATCH_ACTIVITY,
  type CauseWatchInput,
  type ObservedCause,
} from '../domain/operations/cause.ts';
import { causeOf, linesOf, noticesOf, PLAIN_STYLE, type Notices } from '../domain/operations/notices.ts';
import { activityAgeMs, temporalNow } from '../activities/runtime/clock.ts';
import { asActivity } from '../activities/runtime/failures.ts';

const POLL_MS = 10_000;
const MAX_CHILDREN = 10;
/** The Temporal UI lists this activity beside the one that the user is looking for. */
const UNCHANGED = 'nothing new to show in Current Details; this activity does not hold up the operation';

export const causeWatchActivities = (temporal: Client) => ({
  /** Returns once the cause differs from the known one. Until then it is retried, which adds nothing to the history. */
  [CAUSE_WATCH_ACTIVITY]: asActivity(
    'read why the operation waits',
    async ({ known = fingerprintOf([]), gapMs }: CauseWatchInput): Promise<ObservedCause> => {
      const leftMs = gapMs - activityAgeMs();
      if (leftMs > 0) throw new NotYet(UNCHANGED, leftMs);
      const cause = await readCause(temporal);
      if (cause === undefined || cause.fingerprint === known) throw new NotYet(UNCHANGED, POLL_MS);
      return cause;
    },
  ),
});

async function readCause(temporal: Client): Promise<ObservedCause | undefined> {
  const { workflowId = '', runId } = Context.current().info.workflowExecution ?? {};
  const description = await describeDecoded(temporal, workflowId, runId);
  const reported = description && operationStatusFromMemo(description);
  if (description === undefined || reported === undefined) return undefined;
  // A child that is doing well changes its status all the time.
  const children = (await readChildStatuses(temporal, description)).filter(({ isHeldUp }) => isHeldUp);
  // The last check is worth showing even if Temporal cannot list the workers.
  const unpolled = await unpolledActivityQueues(temporal, description).catch(() => []);
  const notices = noticesOf(withPendingWork(reported, description, children), PLAIN_STYLE, unpolled);
  return {
    fingerprint: fingerprintOf([...keysOf(notices), ...children.map((child) => child.runId)]),
    at: new Date(temporalNow()).toISOString(),
    lines: linesOf(causeOf(notices)),
    childRuns: Object.fromEntries(
      children.slice(0, MAX_CHILDREN).map((child) => [child.explanation.operation, child.runId]),
    ),
  };
}

const keysOf = ({ workers, checks, progress }: Notices): string[] =>
  [...workers, ...checks, ...progress].map(({ key }) => key);

/** Temporal lists pending activities in no fixed order. */
const fingerprintOf = (keys: readonly string[]): string =>
  sha256Hex([...new Set(keys)].toSorted().join('\n'));
