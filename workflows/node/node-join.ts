import { operations } from '../../domain/operations.ts';
import { mustRef } from '../../domain/plan.ts';
import type { JoinPlan } from '../../domain/zone/operations/join.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { approve } from '../runtime/approval.ts';
import { leadTo, routerAnswers } from './border.ts';
import { directorAnswers, etcdAdmits } from './director.ts';
import type { Operation } from '../runtime/operation.ts';
import { planned } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { joinBy, podAnswers, zoneAnswers } from '../manifest/joins.ts';

export interface NodeJoinResult {
  readonly zone: string;
  readonly machine: string;
  readonly instanceId: string;
  readonly privateIp: string;
  /** What a pod on the new node answered; directors run no pods. */
  readonly answered?: { readonly pod: string; readonly node: string; readonly address: string };
}

/** Joins one machine to an active zone. It takes work only after a pod on it has answered over the zone's network. */
export const nodeJoin = (raw: unknown): Promise<NodeJoinResult> =>
  runOperation(operations.NodeJoin, raw, async (operation, input) => {
    const plan = await planned(operation, 'NodeJoin', input);
    await approve(operation, plan.hash, `join ${plan.machine.name} to ${plan.domain}`);
    return joinMachine(operation, input, plan);
  });

/** What an approved join does: a machine that is replaced has its successor join so, too. */
export async function joinMachine(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  plan: JoinPlan,
): Promise<NodeJoinResult> {
  const refs = new Map(Object.entries(plan.uses));
  await zoneAnswers(operation, place.zone);
  await etcdAdmits(operation, plan);
  const { name: machine, role, privateIp } = plan.machine;
  return joinBy(operation, place, { steps: plan.steps, refs }, async (made, manifest) => {
    const instanceId = mustRef(made, instanceStep(machine));
    const answered = await podAnswers(operation, plan, made);
    if (role === 'director') await directorAnswers(operation, plan);
    if (role === 'border') {
      const border = { ...place, domain: plan.domain, machine };
      await routerAnswers(operation, border, instanceId);
      await operation.pastReturn(`${machine} takes requests`, () => leadTo(operation, manifest, border));
    }
    return {
      zone: place.zone,
      machine,
      instanceId,
      privateIp,
      ...(answered === undefined ? {} : { answered }),
    };
  });
}
