/**
 * SpotWatch: starts SpotInterruption for the nodes that EC2 reclaims, for as long as the zone has spot nodes or a spot pool.
 *
 * Unlike ZoneWatch it has no settings, no limit and no off switch, and never waits for a replacement. Each run is one long
 * poll, so a reset to the start of the run forgets nothing.
 */
import {
  ActivityCancellationType,
  continueAsNew,
  ParentClosePolicy,
  setCurrentDetails,
  setWorkflowOptions,
  sleep,
  startChild,
  upsertSearchAttributes,
} from '@temporalio/workflow';
import { z } from 'zod';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { chunksOf } from '../../domain/pagination.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';
import { SPOT_BATCH_SIZE } from '../../domain/zone/automation/spot.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { activityFailureReason } from './watch-checks.ts';
import { parseWatchInput } from './watch-state.ts';

const inputSchema = z.strictObject({ zone: z.string().min(1), known: z.array(z.string()).default([]) });

export async function spotWatch(raw: unknown): Promise<void> {
  const { zone, known } = parseWatchInput(inputSchema, raw);
  upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [zone] });
  const seen = await poll(zone, known).catch(activityFailureReason);
  if (typeof seen === 'string') {
    setCurrentDetails(`cannot check the spot nodes: ${escapeMarkdown(seen)}`);
    await sleep('20 seconds');
    return continueAsNew({ zone, known });
  }
  if (!seen.active) return;
  await Promise.all(
    chunksOf(seen.found, SPOT_BATCH_SIZE).map((instanceIds) =>
      // This fails if an earlier watch has started the same child workflow.
      startChild('SpotInterruption', {
        workflowId: `spot-${zone}-${instanceIds[0]}`,
        args: [{ zone, instanceIds }],
        parentClosePolicy: ParentClosePolicy.ABANDON,
      }).catch(activityFailureReason),
    ),
  );
  return continueAsNew({ zone, known: [...seen.known, ...seen.found] });
}

/** SpotWatch lives as long as its zone, so it moves to each new worker version. A new release resets it to the start of its run. */
setWorkflowOptions({ versioningBehavior: 'AUTO_UPGRADE' }, spotWatch);

/** The timeouts let another Temporal worker take over well within a notice's two minutes. */
const poll = (zone: string, known: readonly string[]) =>
  scheduleReadOnlyActivity['spot.watch'](
    { zone, known, limitMs: HOUR },
    {
      startToCloseTimeout: HOUR + 10 * MINUTE,
      heartbeatTimeout: '30 seconds',
      cancellationType: ActivityCancellationType.TRY_CANCEL,
      retry: { initialInterval: '1 second', maximumInterval: '10 seconds' },
      summary: 'waiting for spot interruptions',
    },
  );
