/** `--queue` of `service apply` and `service rm`. */
import { ClientError } from '../../connections/errors.ts';
import { releaseSecretName } from '../../domain/applications/charts.ts';
import type { LivePlan } from '../../domain/applications/release.ts';
import { lockScopeOf, scopesConflict } from '../../domain/lock/scope.ts';
import { queuedApplyHash } from '../../domain/plans/service/queued-apply.ts';
import { reusesValues, type ChartOptions } from '../charts/options.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { findOverlappingReleases } from './open-releases.ts';

type Request = OperationRequest<'ApplyServices'>;

/**
 * Queues an apply behind the open operations on its services. Returns it unchanged if there are none.
 *
 * @param unchanged the services that match the file now. An open operation may yet change them, or be rolled back.
 */
export async function queueApply(
  { temporal, workflowId }: RequestDependencies,
  request: Request,
  unchanged: readonly string[],
): Promise<Request> {
  const { zone, changes: planned = [], applications } = request.input;
  const inZone = await findOverlappingReleases(await temporal(), { ...request, input: { zone } }, workflowId);
  const changes = [
    ...planned,
    ...unchanged.filter((service) =>
      inZone.some(({ locks }) => scopesConflict(locks, lockScopeOf({ service }))),
    ),
  ];
  if (changes.length === 0 && applications === undefined) return request;
  const after = inZone
    .filter(({ locks }) => scopesConflict(locks, lockScopeOf({ changes, applications })))
    .map((open) => open.workflowId);
  if (after.length === 0) return request;
  const deletions = [...(request.destroys ?? [])];
  const input = { ...request.input, ...(changes.length > 0 && { changes }), queued: { deletions } };
  const hash = queuedApplyHash(input);
  const plan = [
    request.plan.replace(`\nplan ${request.hash.slice(0, 12)}`, ''),
    `queued behind ${after.join(', ')}: the changes to ${[...changes, ...(applications ?? [])].join(', ')} are planned again when this apply begins`,
    `it may delete ${deletions.length === 0 ? 'nothing' : `only ${deletions.join(', ')}`}`,
    `plan ${hash.slice(0, 12)}`,
  ].join('\n');
  return {
    ...request,
    input,
    hash,
    plan,
    already: undefined,
    document: { ...request.document, hash, after },
  };
}

/** A chart is rendered before it waits, so it would overwrite a password or a value that the open release has yet to write. */
export function assertChartCanWait(lives: readonly LivePlan[], options: ChartOptions): void {
  const secret = lives
    .flatMap(({ changes }) => changes)
    .find(({ label }) => label.startsWith('Secret ') && !label.includes(`/${releaseSecretName('')}`));
  if (secret)
    throw new ClientError(
      'refused',
      `Cannot queue the chart: it writes ${secret.label}, in which the open release may yet generate other values`,
      { expectation: 'the same command, after that release has ended' },
    );
  if (reusesValues(options))
    throw new ClientError(
      'refused',
      "Cannot queue the chart: it reuses the previous release's values, which the open release may yet change",
      { expectation: "all values with --values or --set, or --reset-values for the chart's defaults" },
    );
}
