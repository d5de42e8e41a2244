/**
 * CheckDrift: compares a zone with its manifest. It changes nothing, but holds the zone lock, because another
 * operation's unfinished work would show up as drift.
 *
 * 1. Compare each resource in the manifest with its actual state. Without NAT, list the ports that are open to the internet.
 * 2. List resources that are tagged for the zone but are not in the manifest.
 * 3. Check that the schedules and the watch of the zone file exist.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import type { DriftPage } from '../../activities/zone/drift-queries.ts';
import { truncate } from '../../domain/text/truncate.ts';
import type { FailureType } from '../../domain/errors.ts';
import { operations } from '../../domain/operations.ts';
import { isStartedBySchedule, isStartedByZoneWatch } from '../../domain/operations/definition.ts';
import { driftText } from '../../domain/plans/zone/drift.ts';
import type { ResourceDrift, Drift } from '../../domain/operations/zone.ts';
import { runOperation } from '../runtime/run-operation.ts';

/** Limit on the differences listed in the result, to keep the payload small. */
const MAX_LISTED = 25;

export const checkDrift = (raw: unknown): Promise<Drift> =>
  runOperation(operations.CheckDrift, raw, async (operation, { zone, environment, actor }) => {
    const all: ResourceDrift[] = [];
    const exposure: string[] = [];
    let compared = 0;
    for (let from: number | undefined = 0; from !== undefined;) {
      const page: DriftPage = await operation.read['parts.drift'](
        { zone, from },
        `comparing the zone manifest with AWS, from resource ${from + 1}`,
      );
      all.push(...page.differences);
      exposure.push(...(page.exposure ?? []));
      compared += page.compared;
      from = page.next;
    }
    const { strays } = await operation.read['zone.found'](
      { zone, environment, remove: false },
      'listing the resources tagged for the zone',
    );
    for (const { kind, id, step } of strays)
      all.push({ change: 'stray', kind, id, step, how: ['not in the manifest'] });
    const warnings = await operation.read['automation.missing'](
      { zone },
      'checking the schedules and the watch',
    );
    const drift = {
      zone,
      compared,
      differing: all.length,
      differences: all.slice(0, MAX_LISTED),
      ...(warnings.length + exposure.length > 0 && { warnings: [...warnings, ...exposure] }),
    };
    // An open port fails no check, because a public load balancer needs one.
    if (all.length + warnings.length === 0 || !(isStartedBySchedule(actor) || isStartedByZoneWatch(actor)))
      return drift;
    // Users do not see the result of an automatic run, so report drift as a failure, which triggers a notification.
    throw ApplicationFailure.nonRetryable(
      truncate(driftText(drift), 2_000),
      'GateFailed' satisfies FailureType,
    );
  });
