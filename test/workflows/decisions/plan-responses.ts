import { ZonewrightError } from '../../../domain/errors.ts';
import { planners, type PlannerDependencies } from '../../../domain/plans/planners.ts';
import { textPageAt, storeKeyOfTextPage } from '../../../domain/store/operation-text.ts';
import {
  planJsonAtPath,
  storedPlanInputName,
  serializePlanSplittingUserData,
} from '../../../domain/store/plan.ts';
import { zoneStateOf } from '../../../domain/services/state/zone-state.ts';
import { observeControlPlane } from '../../../connections/ec2-readers.ts';
import {
  replanUpdate,
  requestForRest,
  supersedesStoredPlan,
  type StoredUpdatePlan,
} from '../../../domain/plans/zone/replan-update.ts';
import { bakeUserData } from '../../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../../machine/boot-test-user-data.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import type { PlanRequest } from '../../../activities/operation/plan-mutations.ts';
import type { Responses } from './response-types.ts';
import { backupResponses } from './backup-responses.ts';
import { recoverySources } from './recovery-responses.ts';
import type { World } from './world.ts';
import { manifestOf, uploadedServices } from './zone-store.ts';
import { probeUserData } from '../../../machine/probe-user-data.ts';

const dependenciesOf = (world: World): PlannerDependencies => ({
  userData: { node: nodeUserData, builder: bakeUserData, tester: bootTestUserData, probe: probeUserData },
  sources: {
    manifest: async () => manifestOf(world),
    ground: async () => ({ ...zoneStateOf(manifestOf(world), undefined), recorded: world.services }),
    services: async (digest) => uploadedServices(world, digest),
    ...recoverySources(world),
    recordSets: async () => world.recordSets,
    controlPlane: (manifest) =>
      observeControlPlane(manifest, {
        instances: async (ids) => new Map(ids.map((id) => [id, world.stateOf(id)])),
        volumes: async () => new Map(world.things.map(({ ref }) => [ref.id, 'available'])),
      }),
    backup: async (zone, backup) =>
      backupResponses['backup.describe']({ bucket: 'store', zone, backup }, world),
  },
});

function inputIn({ pages }: World, { operation, again }: PlanRequest, count: number): unknown {
  const texts = Array.from(
    { length: count },
    (_, page) =>
      pages[storeKeyOfTextPage({ operation, of: storedPlanInputName({ again: again === true }), page })],
  );
  return JSON.parse(texts.join(''));
}

/** Runs the real planners on the state of the world. */
export const planResponses: Pick<Responses, 'plan.make' | 'plan.page' | 'update.replan'> = {
  'plan.make': async (request, world) => {
    const { type, input, part, operation, again } = request;
    // Like the real activity, this returns the stored plan to a run that has continued as new.
    if (world.plannedBy === operation && again === undefined)
      return textPageAt(planJsonAtPath(world.plan, part), 0);
    const given = 'pages' in input ? inputIn(world, request, input.pages) : input;
    const plan = await planners[type](given as never, dependenciesOf(world));
    const { text } = serializePlanSplittingUserData(plan, { bucket: 'store', operation });
    if (
      world.plannedBy === operation &&
      type === 'UpdateZone' &&
      text !== world.plan &&
      !supersedesStoredPlan(world.plan, plan, part)
    )
      throw new ZonewrightError(
        'Declined',
        'Cannot run the plan: the zone has changed since it was computed',
      );
    world.plannedBy = operation;
    world.plan = text;
    return textPageAt(planJsonAtPath(world.plan, part), 0);
  },
  'update.replan': async ({ operation, input, done }, world) => {
    const approved = JSON.parse(world.plan) as StoredUpdatePlan;
    const fresh = await planners.UpdateZone(requestForRest(input, approved, done), dependenciesOf(world));
    const plan = replanUpdate(approved, fresh, done);
    world.plan = serializePlanSplittingUserData(plan, { bucket: 'store', operation }).text;
    return approved.revisions?.length ?? 0;
  },
  'plan.page': ({ page, part }, world) => textPageAt(planJsonAtPath(world.plan, part), page),
};
