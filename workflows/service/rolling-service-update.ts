import { ApplicationFailure } from '@temporalio/workflow';
import type { FoundService } from '../../activities/service/describe.ts';
import { operations } from '../../domain/operations.ts';
import { isSame } from '../../domain/same.ts';
import { isRoll, queuedChangeHash } from '../../domain/services/plan/change.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import { generationsOf, type RecordedService, type Running } from '../../domain/services/state/record.ts';
import { approve } from '../runtime/approval.ts';
import { planned } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { adjustService } from './adjust.ts';
import { servicesKeeper, type Recorded, type ServicesKeeper } from './record.ts';
import { rollService, type RollResult } from './roll.ts';

/** Brings one service to a specification without a lost request: by new instances, or by more or fewer of the same. */
export const rollingServiceUpdate = (raw: unknown): Promise<RollResult> =>
  runOperation(operations.RollingServiceUpdate, raw, async (operation, input) => {
    const { zone, bucket, service } = input;
    const what = `roll ${service} of ${zone}`;
    if (input.queued) await approve(operation, queuedChangeHash(zone, input), what);
    const named = { bucket, zone, services: [service] };
    const [ground, found] = await inParallel(
      operation.look('services.ground', named, `reading what ${zone} has`),
      operation.look('service.look', { service }, `looking what runs of ${service}`, zone),
    );
    refuseAutoscalers(service, found);
    const keeper = servicesKeeper(operation, input, ground.recorded);
    await correctRecord(keeper, ground.recorded, { [service]: found });
    const running = withoutStatus(found);
    const [runs, ...others] = running.generations;
    const isSo = others.length === 0 && !input.restart && isSame(ground.recorded[service]?.spec, input.spec);
    // The roll before it was taken back to just what this one wants.
    if (input.queued && runs && isSo)
      return {
        service,
        version: runs.version,
        instances: instancesText(service, runs),
        stopped: '',
        cut: [],
      };
    const plan = await planned(operation, 'RollingServiceUpdate', { ...input, running });
    await approve(operation, plan.hash, what);
    return isRoll(plan)
      ? rollService(operation, plan, found, keeper)
      : adjustService(operation, plan, found, keeper);
  });

/** What runs, without how it is at this moment. */
export const withoutStatus = ({ generations, definition, known = [] }: FoundService): Running => ({
  generations: generationsOf(generations),
  definition,
  known,
});

/** Plans are made from the record; where it is wrong, a plan from it is refused, and the next one is right. */
export async function correctRecord(
  keeper: ServicesKeeper,
  recorded: Readonly<Record<string, RecordedService>>,
  running: Readonly<Record<string, FoundService>>,
): Promise<void> {
  const wrong = Object.entries(running).flatMap(([service, found]) => {
    const known = recorded[service];
    const right = known && correctionOf(known, found);
    return right === undefined ? [] : [[service, right] as const];
  });
  if (wrong.length > 0) await keeper.note(Object.fromEntries(wrong));
}

/** What the record of a service should say; `undefined` when it does, `null` for one that is no more. */
function correctionOf(recorded: RecordedService, found: FoundService): Recorded | null | undefined {
  const { definition } = found;
  const generations = generationsOf(found.generations);
  if (isSame(generations, recorded.generations) && isSame(definition, recorded.definition)) return undefined;
  if (generations.length === 0) return null;
  return { ...recorded, definition: definition ?? recorded.definition, generations };
}

/** Autoscalers would start and stop instances while a roll counts them. */
export function refuseAutoscalers(service: string, { autoscalers }: FoundService): void {
  if (autoscalers.length === 0) return;
  throw ApplicationFailure.nonRetryable(
    `Cannot roll "${service}": HorizontalPodAutoscaler ${autoscalers.map((name) => `"${name}"`).join(', ')} scales its instances; remove it and set num_instances`,
    'GateFailed',
  );
}
