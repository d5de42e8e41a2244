import { Context } from '@temporalio/activity';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import {
  planners,
  type PlannedOperation,
  type PlannerDependencies,
  type PlannerInput,
} from '../../domain/plans/planners.ts';
import { textPageAt, type TextPage } from '../../domain/store/operation-text.ts';
import {
  planSourcesKey,
  planJsonAtPath,
  storedPlanInputName,
  planKey,
  serializePlanSplittingUserData,
  type PlanPath,
} from '../../domain/store/plan.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../machine/boot-test-user-data.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { describeControlPlane } from '../../connections/ec2-readers.ts';
import { describeBackupToRestore } from '../etcd/restore-queries.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { listHostedZoneRecords } from '../../connections/state/record-sets.ts';
import { requireSupportedImages, requireSupportedZone } from '../cloud/store/releases.ts';
import { readAllTextPagesOrThrow, readPlanOrThrow, type PlanStore } from '../cloud/store/plans.ts';
import { readServicesSpecOrThrow, readActiveZoneState } from '../cloud/store/services.ts';
import { recoveryPlanSources } from '../recovery/plan-sources.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ActivitySettings } from '../settings.ts';
import { probeUserData } from '../../machine/probe-user-data.ts';
import { supersedesStoredPlan } from '../../domain/plans/zone/replan-update.ts';
import { appliesSameChanges } from '../../domain/plans/service/apply.ts';
import { mapWrites } from '../runtime/map-writes.ts';

export interface PlanRequest<T extends PlannedOperation = PlannedOperation> {
  readonly operation: string;
  readonly type: T;
  /** The planner's input or, if it is too large for a payload, the page count of the stored text `plan-input`. */
  readonly input: PlannerInput<T> | { readonly pages: number };
  /** Path of the section of the plan to return. */
  readonly part: PlanPath;
  /** Set if the plan was computed before the zone was locked. The stored plan is then checked to be still valid. */
  readonly again?: true;
}

/** Checks that reject an operation which the zone's machines could not carry out. */
export interface MachineCompatibilityChecks {
  readonly beforePlanning: (type: PlannedOperation, zone: string) => Promise<void>;
  readonly afterPlanning: (zone: string, plan: unknown) => Promise<void>;
}

export const planMutations = (
  store: PlanStore,
  dependencies: PlannerDependencies,
  checks?: MachineCompatibilityChecks,
  recheck?: ActivitySettings['recheck'],
) => ({
  /**
   * Computes an operation's plan once and stores it. Later calls return the stored plan, even on a worker of another
   * release, so the approved plan is the one that runs.
   */
  'plan.make': asActivity('compute the plan', async (request: PlanRequest): Promise<TextPage> => {
    const { operation, type, input, part, again } = request;
    const signal = Context.current().cancellationSignal;
    const stored = await store.read(planKey(operation), signal);
    if (stored !== undefined && again === undefined) return textPageAt(planJsonAtPath(stored, part), 0);
    const plannerInput =
      'pages' in input
        ? JSON.parse(
            await readAllTextPagesOrThrow(
              store,
              { operation, of: storedPlanInputName(request) },
              input.pages,
              signal,
            ),
          )
        : input;
    await checks?.beforePlanning(type, plannerInput.zone);
    const recorder = recordReads(dependencies);
    const plan = await planners[type](plannerInput as never, recorder.means);
    // A bake has no zone, and may start from any image.
    if (type !== 'BakeAmi') await checks?.afterPlanning(plannerInput.zone, plan);
    await recheck?.(type, plannerInput, plan);
    const inputsHash = recorder.hash(plannerInput);
    const { text, texts } = serializePlanSplittingUserData(plan, { bucket: store.bucket, operation });
    if (stored !== undefined && !supersedesStoredPlan(stored, plan, part)) {
      const isSame = stored === text || (type === 'ApplyServices' && appliesSameChanges(stored, plan));
      if (!isSame) await requireSameInputs(store, operation, inputsHash, signal);
      return textPageAt(planJsonAtPath(stored, part), 0);
    }
    await mapWrites(texts, ([name, content]) => store.write(name, content, signal), BOUNDED_CONCURRENCY);
    if (stored !== undefined) {
      await store.overwrite(planSourcesKey(operation), inputsHash, signal);
      await store.overwrite(planKey(operation), text, signal);
      return textPageAt(planJsonAtPath(text, part), 0);
    }
    await store.write(planSourcesKey(operation), inputsHash, signal);
    const isFirst = await store.write(planKey(operation), text, signal);
    return textPageAt(
      planJsonAtPath(isFirst ? text : await readPlanOrThrow(store, operation, signal), part),
      0,
    );
  }),
});

/** Wraps the planner's data sources to record every read. `hash` covers the input and everything that was read. */
function recordReads(dependencies: PlannerDependencies) {
  const reads: string[] = [];
  const sources = Object.entries(dependencies.sources).map(([name, source]) => {
    const read = source as (...named: readonly unknown[]) => Promise<unknown>;
    const recording = async (...named: readonly unknown[]) => {
      const answer = await read(...named);
      reads.push(canonicalJson([name, named, answer]));
      return answer;
    };
    return [name, recording] as const;
  });
  return {
    means: {
      ...dependencies,
      sources: Object.fromEntries(sources) as unknown as PlannerDependencies['sources'],
    },
    hash: (input: unknown) => sha256Hex([canonicalJson(input), ...reads.toSorted()].join('\n')),
  };
}

/**
 * Checks that a stored plan's inputs are unchanged. If they are, the approved plan stays valid even if this release
 * computes a different plan from them.
 *
 * @throws {ZonewrightError} `Declined` if the inputs have changed since the plan was computed
 */
async function requireSameInputs(
  { read }: PlanStore,
  operation: string,
  inputsHash: string,
  signal: AbortSignal,
): Promise<void> {
  if ((await read(planSourcesKey(operation), signal)) === inputsHash) return;
  throw new ZonewrightError(
    'Declined',
    'Cannot run the plan: the zone has changed since it was computed; review the plan again',
  );
}

/** Creates the planners' dependencies: readers for the zone store and Route 53, and the user data generators. */
export const createPlannerDependencies = (
  { s3, route53, ec2 }: Pick<WorkerAwsClients, 's3' | 'route53' | 'ec2'>,
  bucket: string,
): PlannerDependencies => {
  const signalOf = () => Context.current().cancellationSignal;
  return {
    userData: { node: nodeUserData, builder: bakeUserData, tester: bootTestUserData, probe: probeUserData },
    sources: {
      manifest: async (zone) =>
        (await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signalOf())).manifest,
      ground: (zone) => readActiveZoneState(s3, { bucket, zone }, signalOf()),
      services: (services) => readServicesSpecOrThrow(s3, { bucket, services }, signalOf()),
      ...recoveryPlanSources({ s3, ec2 }, bucket),
      recordSets: (hostedZoneId) => listHostedZoneRecords(route53, hostedZoneId, signalOf()),
      backup: (zone, backup) => describeBackupToRestore(s3, { bucket, zone, backup }, signalOf()),
      controlPlane: (manifest) => describeControlPlane({ ec2 }, manifest, signalOf()),
    },
  };
};

/** Creates the compatibility checks that the CLI also runs, since schedules and the Temporal UI bypass the CLI. */
export const createCompatibilityChecks = (
  clients: Pick<WorkerAwsClients, 'ec2' | 's3'>,
  bucket: string,
): MachineCompatibilityChecks => ({
  beforePlanning: (type, zone) =>
    requireSupportedZone(clients, { bucket, zone }, type, Context.current().cancellationSignal),
  afterPlanning(zone, whole) {
    // An operation must be able to leave an outdated image, even though its fallback would launch that image.
    const plan = { ...(whole as object), fallback: undefined, borderFallback: undefined };
    return requireSupportedImages(clients, zone, plan, Context.current().cancellationSignal);
  },
});
