import { Context } from '@temporalio/activity';
import pMap from 'p-map';
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import { planners, type Planned, type PlanMeans, type PlannerInput } from '../../domain/planners.ts';
import { pageOf, type Page } from '../../domain/store/operation-text.ts';
import {
  planSourcesKey,
  partOfPlan,
  planInput,
  planKey,
  splitPlan,
  type PlanPath,
} from '../../domain/store/plan.ts';
import { imagesToLaunch } from '../../domain/zone/state/releases.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../machine/boot-test-user-data.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { describeBackup } from '../cloud/store/backups.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { mustReadManifest } from '../cloud/store/manifests.ts';
import { recordSetsOf } from '../cloud/aws/record-sets.ts';
import { mustHaveBordersFor, mustHaveUsableImages } from '../cloud/store/releases.ts';
import { mustReadPages, mustReadPlan, type PlanStore } from '../cloud/store/plans.ts';
import { mustReadServices, readActiveZoneState } from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';

export interface PlanRequest<T extends Planned = Planned> {
  readonly operation: string;
  readonly type: T;
  /** What it is made from, or how many pages of the text `plan-input` say it. */
  readonly input: PlannerInput<T> | { readonly pages: number };
  /** Which part of it is answered. */
  readonly part: PlanPath;
  /** It was made while others could work on the zone: the plan that is kept must still be what would be planned. */
  readonly again?: true;
}

/** Refuses an operation that the zone's machines could not carry out. */
export interface PlanChecks {
  readonly beforePlanning: (
    type: Planned,
    input: { readonly zone?: string; readonly machine?: string },
  ) => Promise<void>;
  readonly afterPlanning: (zone: string, plan: unknown) => Promise<void>;
}

export const planMutations = (store: PlanStore, means: PlanMeans, checks?: PlanChecks) => ({
  /**
   * Makes an operation's plan, once. Asked again, also of a worker whose release would plan otherwise, it is the one that
   * is kept: so what was approved is what runs.
   */
  'plan.make': asActivity('plan', async (request: PlanRequest): Promise<Page> => {
    const { operation, type, input, part, again } = request;
    const signal = Context.current().cancellationSignal;
    const kept = await store.read(planKey(operation), signal);
    if (kept !== undefined && again === undefined) return pageOf(partOfPlan(kept, part), 0);
    const whole =
      'pages' in input
        ? JSON.parse(await mustReadPages(store, { operation, of: planInput(request) }, input.pages, signal))
        : input;
    await checks?.beforePlanning(type, whole);
    const watched = watch(means);
    const plan = await planners[type](whole as never, watched.means);
    // A bake has no zone, and may start from any image.
    if (type !== 'BakeAmi') await checks?.afterPlanning(whole.zone, plan);
    const grounds = watched.hash(whole);
    const { text, texts } = splitPlan(plan, { bucket: store.bucket, operation });
    if (kept !== undefined) {
      if (kept !== text) await mustHaveGrounds(store, operation, grounds, signal);
      return pageOf(partOfPlan(kept, part), 0);
    }
    await pMap(texts, ([name, content]) => store.write(name, content, signal), SOME_AT_ONCE);
    await store.write(planSourcesKey(operation), grounds, signal);
    const isFirst = await store.write(planKey(operation), text, signal);
    return pageOf(partOfPlan(isFirst ? text : await mustReadPlan(store, operation, signal), part), 0);
  }),
});

/** The same means, and a hash of the input and of all that they gave. */
function watch(means: PlanMeans) {
  const given: string[] = [];
  const sources = Object.entries(means.sources).map(([name, source]) => {
    const read = source as (...named: readonly unknown[]) => Promise<unknown>;
    const noting = async (...named: readonly unknown[]) => {
      const answer = await read(...named);
      given.push(canonicalJson([name, named, answer]));
      return answer;
    };
    return [name, noting] as const;
  });
  return {
    means: { ...means, sources: Object.fromEntries(sources) as unknown as PlanMeans['sources'] },
    hash: (input: unknown) => sha256Hex([canonicalJson(input), ...given.toSorted()].join('\n')),
  };
}

/**
 * Another release may plan otherwise from the same; what was approved holds then.
 *
 * @throws {ZonewrightError} `Declined` where the zone is not as it was when the plan was made
 */
async function mustHaveGrounds(
  { read }: PlanStore,
  operation: string,
  grounds: string,
  signal: AbortSignal,
): Promise<void> {
  if ((await read(planSourcesKey(operation), signal)) === grounds) return;
  throw new ZonewrightError(
    'Declined',
    'Cannot do what was planned: the zone has changed since; look at the plan again',
  );
}

/** What plans are made with: the documents of the zone store, and what machines of this release are told. */
export const planMeans = ({ s3, route53 }: Pick<Clients, 's3' | 'route53'>, bucket: string): PlanMeans => {
  const signalOf = () => Context.current().cancellationSignal;
  return {
    userData: { node: nodeUserData, builder: bakeUserData, tester: bootTestUserData },
    sources: {
      manifest: async (zone) =>
        (await mustReadManifest(s3, { bucket, key: manifestKey(zone) }, signalOf())).manifest,
      ground: (zone) => readActiveZoneState(s3, { bucket, zone }, signalOf()),
      services: (services) => mustReadServices(s3, { bucket, services }, signalOf()),
      recordSets: (hostedZoneId) => recordSetsOf(route53, hostedZoneId, signalOf()),
      backup: (zone, backup) => describeBackup(s3, { bucket, zone, backup }, signalOf()),
    },
  };
};

/** Clients check the same, but a schedule, a watch or the Temporal UI starts a workflow without a client. */
export const planChecks = (clients: Pick<Clients, 'ec2' | 's3'>, bucket: string): PlanChecks => ({
  async beforePlanning(type, { zone, machine }) {
    // A new zone has no border yet, and its image is checked with the plan.
    if (zone === undefined || type === 'CreateZone') return;
    await mustHaveBordersFor(
      clients,
      { bucket, zone },
      { type, machine },
      Context.current().cancellationSignal,
    );
  },
  afterPlanning: (zone, plan) =>
    mustHaveUsableImages(clients, zone, imagesToLaunch(plan), Context.current().cancellationSignal),
});
