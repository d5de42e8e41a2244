/** Computes the plan to show, with the planner that the operation's workflow runs again under the zone lock. */
import { withAws } from '../connections/aws.ts';
import type { ZonewrightContext } from '../connections/contexts.ts';
import { describeImageTags } from '../connections/ec2-readers.ts';
import { listHostedZoneRecords } from '../connections/state/record-sets.ts';
import type { OperationInput } from '../domain/operations/definition.ts';
import {
  planners,
  type PlannedOperation,
  type PlannerDependencies,
  type PlannerInput,
  type PlannerResult,
  type PlanSources,
} from '../domain/plans/planners.ts';
import { nodeUserData } from '../machine/node-user-data.ts';
import { findZone } from './zones/find-zone.ts';
import { readZoneStateForManifest } from './zones/zone-state.ts';

type FieldsThatNoPlannerNeeds = keyof OperationInput | 'drainDeadlineMs' | 'limitMs';

/**
 * A bake is left out, because its request shows no steps and its hash is the bake's id.
 *
 * @param input the input that the client sends, with the defaults that affect the plan
 * @param known what the client has already read. It must include any source that has no default here, such as the backup
 *   that the user chose, or services that are not uploaded yet.
 */
export function computePlan<T extends Exclude<PlannedOperation, 'BakeAmi'>>(
  context: ZonewrightContext,
  type: T,
  input: Omit<PlannerInput<T>, FieldsThatNoPlannerNeeds>,
  known: Partial<PlanSources> = {},
): Promise<PlannerResult<T>> {
  const { manifest: manifestOf = (zone: string) => findZone(zone, context) } = known;
  const sources: Partial<PlanSources> = {
    manifest: manifestOf,
    ground: (zone) =>
      withAws(context, async (aws) =>
        readZoneStateForManifest(aws, context.store.bucket, await manifestOf(zone)),
      ),
    imageTags: (id) => withAws(context, async (aws) => (await describeImageTags(aws, [id])).get(id)),
    recordSets: (id) => withAws(context, ({ route53 }) => listHostedZoneRecords(route53, id)),
    ...known,
  };
  const dependencies = { userData: { node: nodeUserData }, sources } as PlannerDependencies;
  return planners[type](input as never, dependencies) as Promise<PlannerResult<T>>;
}
