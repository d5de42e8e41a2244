/** Has a zone compare applications with its cluster, so that their plans show what will really change. */
import { WorkflowFailedError } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import { formatReleasePlan } from '../../domain/plans/application/plan-text.ts';
import { changesRecord, recordedServicesOf, type ReleasePlan } from '../../domain/plans/application/plan.ts';
import {
  changesCluster,
  hashWithLivePlans,
  isIncomplete,
  type LivePlan,
} from '../../domain/applications/release.ts';
import { unservedLines } from '../../domain/applications/unserved.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import type { PendingBundles } from './bundles.ts';
import type { RequestDependencies } from '../sources.ts';
import { runQueryWorkflow } from '../zones/inspect.ts';
import { trySign } from '../../connections/proofs.ts';
import { startSubject } from '../../domain/approvals/proof.ts';
import { requestForBorder } from '../../domain/plans/application/batches.ts';
import { releaseChecksOf } from '../../domain/plans/application/checks.ts';
import type { PlannedCheck } from '../../domain/services/health/check-results.ts';

export interface ComparedRelease {
  readonly plan: ReleasePlan;
  /** Absent if the zone could not be asked. */
  readonly live: LivePlan | undefined;
}

export interface ComparedReleases {
  readonly releases: readonly ComparedRelease[];
  readonly lines: readonly string[];
  readonly checks: readonly PlannedCheck[];
  /** The hash to approve. */
  readonly hash: string;
  readonly hasChanges: boolean;
  /** The applications that the operation must lock; absent if there are none. */
  readonly applications: string[] | undefined;
}

export type WithLivePlans<Plan> = Omit<Plan, 'releases'> & {
  readonly releases?: readonly (ReleasePlan & Pick<ComparedRelease, 'live'>)[];
};

/** A plan as `--json` prints it: with the hash to approve, and with what each release does to the cluster. */
export const withLivePlans = <Plan extends { readonly hash: string }>(
  plan: Plan,
  { releases, hash }: ComparedReleases,
): WithLivePlans<Plan> => ({
  ...plan,
  hash,
  ...(releases.length > 0 && { releases: releases.map((one) => ({ ...one.plan, live: one.live })) }),
});

const TIMEOUT_MS = 6 * MINUTE;

/**
 * @param bundles the bundles of the user's file. They are sealed and uploaded first, because the border needs their
 * contents.
 * @throws {ClientError} if the API server or the zone's rules refuse an object
 */
export async function compareWithZone(
  sources: RequestDependencies,
  { releases: plans = [], hash }: { readonly releases?: readonly ReleasePlan[]; readonly hash: string },
  bundles?: PendingBundles,
): Promise<ComparedReleases> {
  const denied = plans[0] && (await uploadUnlessDenied(plans[0].zone, bundles));
  const releases: ComparedRelease[] = [];
  for (const plan of plans)
    releases.push({ plan, live: denied === undefined ? await ask(sources, plan, bundles) : undefined });
  const isChanged = ({ plan, live }: ComparedRelease): boolean =>
    live === undefined || changesCluster(live) || isIncomplete(live) || changesRecord(plan);
  const lines = releases.flatMap((one) => {
    const { plan, live } = one;
    const why = denied ?? `${plan.zone}, or the "pki" Temporal worker, is not responding`;
    if (live === undefined)
      return [
        ...formatReleasePlan(plan, live),
        `note: this plan has not been compared with the cluster, and cannot be applied: ${why}`,
      ];
    if (isChanged(one)) return formatReleasePlan(plan, live);
    return [
      `unchanged: ${recordedServicesOf(plan)
        .map(({ service }) => service)
        .join(', ')}`,
      ...live.notes.map((note) => `note: ${note}`),
      ...unservedLines(live.unserved),
    ];
  });
  return {
    releases,
    lines,
    checks: releases
      .flatMap(({ plan, live }) => (live ? releaseChecksOf(plan, live) : []))
      .flatMap(({ listed }) => listed),
    hash: hashWithLivePlans(
      hash,
      releases.flatMap(({ live }) => live ?? []),
    ),
    hasChanges: releases.some(isChanged),
    applications:
      plans.length === 0 ? undefined : [...new Set(plans.map(({ request }) => request.application))],
  };
}

/** A user who may only read the zone store still gets a plan. Returns the reason if the upload was denied. */
async function uploadUnlessDenied(
  zone: string,
  bundles: PendingBundles | undefined,
): Promise<string | undefined> {
  try {
    await bundles?.upload(zone);
    return undefined;
  } catch (error) {
    if (!/AccessDenied|not authorized|Access Denied/.test(`${(error as Error).name} ${reasonOf(error)}`))
      throw error;
    return 'you may not write the manifests to the zone store';
  }
}

async function ask(
  sources: RequestDependencies,
  plan: ReleasePlan,
  bundles: PendingBundles | undefined,
): Promise<LivePlan | undefined> {
  const { zone } = plan;
  const request = requestForBorder(plan);
  const client = await sources.temporal();
  const type = 'LookAtApplication';
  const input = { zone, request };
  const prove = async (workflowId: string): Promise<unknown> =>
    (await trySign(client, startSubject({ workflowId, type }, input))).proof;
  const live = await runQueryWorkflow<LivePlan>(client, type, input, TIMEOUT_MS, prove).catch(
    (error: unknown) => {
      if (!(error instanceof WorkflowFailedError)) throw error;
      throw new ClientError('refused', reasonOf(error.cause), { cause: error });
    },
  );
  const refusals = [
    ...(live?.refusals ?? []),
    ...(live && bundles?.holdsChart ? refusedIngresses(live) : []),
  ];
  if (refusals.length === 0) return live;
  const reasons = refusals.map(
    ({ key, label, reason }) => `\n  ${bundles?.originOf(key) ?? label}: ${printableMessage(reason)}`,
  );
  throw new ClientError(
    'usage',
    `${zone} refuses the manifests of "${request.application}":${reasons.join('')}`,
  );
}

/** For other input, these are only warnings. An Ingress that waits for a certificate or a Service is not among them. */
const refusedIngresses = ({ unserved = [] }: LivePlan): LivePlan['refusals'] =>
  unserved
    .filter(({ isRefused }) => isRefused)
    .flatMap(({ ingress, reasons }) =>
      reasons.map((reason) => ({ key: '', label: `Ingress ${ingress} would not be served`, reason })),
    );
