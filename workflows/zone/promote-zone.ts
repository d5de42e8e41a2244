import { MINUTE } from '../../domain/durations.ts';
import type { EnvironmentRecord } from '../../domain/environment.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { answersOf, ledTo } from '../../domain/zone/dns/environment-records.ts';
import {
  forgottenAfterSeconds,
  leadingText,
  namesStep,
  type PromotePlan,
} from '../../domain/zone/operations/promote.ts';
import { checkSteps, type ZoneCheck } from '../../domain/zone/dns/weights.ts';
import { approve } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { planned } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { zoneParts } from '../manifest/manifest.ts';

export interface PromoteZoneResult {
  readonly zone: string;
  /** Where the names led before, and where they lead now; absent where that is no zone. */
  readonly from?: string;
  readonly to?: string;
  /** Percent of those who come that are led there; all without it. */
  readonly share?: number;
}

/**
 * Leads the names of an environment to a zone. Until the last resolver may have forgotten the old answer, both zones are
 * asked and an abort goes back to the old one.
 */
export const promoteZone = (raw: unknown): Promise<PromoteZoneResult> =>
  runOperation(operations.PromoteZone, raw, async (operation, input) => {
    const plan = await planned(operation, 'PromoteZone', input);
    const { zone, from, to, share, checks = [], environment } = plan;
    await approve(operation, plan.hash, leadingText(plan).replace('leading', 'lead'));
    const noteOf = (where: Pick<EnvironmentRecord, 'promoted' | 'shares' | 'promotion'>) => ({
      bucket: input.bucket,
      operation: operation.id,
      updatedAt: new Date().toISOString(),
      ...where,
    });
    const before = ledTo(environment, plan.before);
    const begun = noteOf({ ...before, promotion: { zone, operation: operation.id } });
    // No abort interrupts it: only what is known to be written is written back.
    await operation.mustAct('environment.note', begun, 'writing that the names are being moved');
    operation.afterFailure(async ({ kept, stuck }) => {
      // Where nobody can say where they lead, both zones stay protected.
      if (kept || stuck.length > 0) return;
      const summary = 'writing that the names lead where they led';
      await operation.mustAct('environment.note', noteOf(before), summary);
    });
    const refs = checks.length === 0 ? new Map() : await lookAfter(operation, input, checks);
    await applyPlan(operation, [namesStep(plan)], { refs });
    await forgotten(operation, plan);
    const after = noteOf(ledTo(environment, plan.records));
    await operation.act('environment.note', after, 'writing where the names lead');
    return {
      zone,
      ...(from === undefined ? {} : { from }),
      ...(to === undefined ? {} : { to }),
      ...(share === undefined ? {} : { share }),
    };
  });

/** Has both zones looked after. The checks are parts of the zone that is promoted, and go with it. */
async function lookAfter(operation: Operation, input: InputOf<'PromoteZone'>, checks: readonly ZoneCheck[]) {
  const steps = checkSteps(checks);
  const manifest = zoneParts(operation, input, steps);
  await manifest.hold();
  return applyPlan(operation, steps, { ledger: manifest });
}

/** Asks the name servers themselves, then waits as long as somebody may remember what they said before. */
function forgotten(operation: Operation, plan: PromotePlan) {
  const rememberedMs = forgottenAfterSeconds(plan) * 1_000;
  const forgottenAt = new Date(Date.now() + rememberedMs).toISOString();
  const { environment } = plan;
  return operation.waitFor(
    'dns.leads',
    { domain: environment, answers: answersOf(plan), forgottenAt },
    {
      what: `every resolver to know where *.${environment} leads now, by ${forgottenAt.slice(11, 19)} UTC`,
      giveUpMs: rememberedMs + 30 * MINUTE,
      progressMs: rememberedMs + 5 * MINUTE,
    },
  );
}
