/** Plans services for a zone that does not exist yet, to refuse those that it could not run before it is created. */
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import type { ZonePlan } from '../zone/create.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { newManifest, type ManifestEntry, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { ServicesSpec } from '../../services/spec/spec.ts';
import { planApply, type ApplyPlan } from './apply.ts';
import { rollOptionsSchema } from '../../services/spec/roll-options.ts';
import { zoneStateOf } from '../../services/state/zone-state.ts';

/** The manifest that the zone will have, with each step's name in place of its resource's id. */
export function plannedManifest(plan: ZonePlan, spec: ZoneSpec, facts: ZoneFacts): ZoneManifest {
  const made = plan.steps.map((step): ManifestEntry => {
    const owner = {
      environment: plan.environment,
      operation: 'planned',
      step: step.step,
      incarnation: 1,
      name: step.name,
    };
    return { step: step.step, kind: step.kind, owner, plan: step.plan, ref: { id: step.step } };
  });
  return { ...newManifest(plan, spec, new Date(0).toISOString(), facts), state: 'active', made };
}

/** @throws {InvalidInput} if the zone cannot run a service, e.g. because it lacks a scheduling group or HTTPS */
export const planFirstServices = (manifest: ZoneManifest, services: ServicesSpec): ApplyPlan =>
  planApply({
    ground: zoneStateOf(manifest, undefined),
    services,
    running: {},
    options: rollOptionsSchema.parse({}),
    prune: false,
  });
