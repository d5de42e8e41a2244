/**
 * PromoteZone: points an environment's DNS records at a zone.
 *
 * 1. Record that a promotion is in progress, which protects both zones from destruction. Undo: restore the record.
 * 2. Create Route 53 health checks, if the plan has any. Undo: delete them.
 * 3. Change the DNS records. Undo: point them back.
 * 4. Wait until cached answers have expired. Both zones receive traffic meanwhile.
 * 5. Record the new target.
 */
import { MINUTE } from '../../domain/durations.ts';
import type { EnvironmentRecord } from '../../domain/environment.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { expectedDnsAnswers, zonesBehindWildcardRecord } from '../../domain/zone/dns/environment-records.ts';
import {
  oldRecordsTtlSeconds,
  promotionText,
  promotionStep,
  type PromotePlan,
} from '../../domain/plans/zone/promote.ts';
import { healthCheckSteps, type Route53HealthCheck } from '../../domain/zone/dns/weights.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import { whyUnhealthy } from './inspect.ts';
import type { PromoteZoneResult } from '../../domain/operations/zone.ts';

export const promoteZone = (raw: unknown): Promise<PromoteZoneResult> =>
  runOperation(operations.PromoteZone, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'PromoteZone', input);
      return { plan, hash: plan.hash, action: promotionText(plan).replace('routing', 'route') };
    },

    async apply(operation, input, plan) {
      const { zone, from, to, share, checks = [], environment } = plan;
      const noteOf = (where: Pick<EnvironmentRecord, 'promoted' | 'shares' | 'promotion'>) => ({
        bucket: input.bucket,
        operation: operation.id,
        updatedAt: new Date().toISOString(),
        ...where,
      });
      const before = zonesBehindWildcardRecord(environment, plan.before);
      const begun = noteOf({ ...before, promotion: { zone, operation: operation.id } });
      // Not cancellable, so that the undo below is registered exactly when this write has happened.
      await operation.mutateNonCancellable['environment.note'](begun, 'recording the start of the promotion');
      operation.afterFailure(async ({ kept, stuck }) => {
        // If the DNS records were not restored, leave the promotion recorded, so that neither zone can be destroyed.
        if (kept || stuck.length > 0) return;
        const summary = 'recording the rollback of the promotion';
        await operation.mutateNonCancellable['environment.note'](noteOf(before), summary);
      });
      const refs = checks.length === 0 ? new Map() : await createHealthChecks(operation, input, checks);
      if (from !== undefined && to !== undefined && from !== to)
        operation.guardRollback(() =>
          whyUnhealthy(from).then((why) => why && `The rollback would point DNS at ${from}, but ${why}`),
        );
      await applyPlan(operation, [promotionStep(plan)], { refs });
      await waitForDnsPropagation(operation, plan);
      const after = noteOf(zonesBehindWildcardRecord(environment, plan.records));
      await operation.mutate['environment.note'](after, 'recording the new DNS target');
      return {
        zone,
        ...(from === undefined ? {} : { from }),
        ...(to === undefined ? {} : { to }),
        ...(share === undefined ? {} : { share }),
      };
    },
  });

/** Creates Route 53 health checks for the old and new zones. They belong to the promoted zone and are destroyed with it. */
async function createHealthChecks(
  operation: Operation,
  input: InputOf<'PromoteZone'>,
  checks: readonly Route53HealthCheck[],
) {
  const steps = healthCheckSteps(checks);
  const manifest = createManifestEditor(operation, input, steps);
  await manifest.hold();
  return applyPlan(operation, steps, { ledger: manifest });
}

/** Waits until the authoritative name servers return the new records and cached answers have expired. */
function waitForDnsPropagation(operation: Operation, plan: PromotePlan) {
  const cacheMs = oldRecordsTtlSeconds(plan) * 1_000;
  const forgottenAt = new Date(Date.now() + cacheMs).toISOString();
  const { environment } = plan;
  return operation.waitFor['dns.leads'](
    { domain: environment, answers: expectedDnsAnswers(plan), forgottenAt },
    {
      what: `cached DNS records of *.${environment} to expire, by ${forgottenAt.slice(11, 19)} UTC`,
      giveUpMs: cacheMs + 30 * MINUTE,
      progressMs: cacheMs + 5 * MINUTE,
    },
  );
}
