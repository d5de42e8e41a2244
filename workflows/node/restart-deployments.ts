import { MINUTE } from '../../domain/durations.ts';
import { truncate } from '../../domain/text/truncate.ts';
import type { Restarts } from '../../domain/zone/kubernetes/drain.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { unlessFailing, type DrainedNode } from './drain.ts';

/**
 * Restarts the Deployments whose only pods are on a cordoned node, so that their replacements start first. If that fails,
 * the pods are evicted like any others, or an automatic removal ends.
 */
export async function restartDeployments(
  operation: Operation,
  { zone, machine }: Pick<DrainedNode, 'zone' | 'machine'>,
  {
    restarts: deployments,
    scaleDownSince,
  }: { readonly restarts?: readonly string[]; readonly scaleDownSince?: string | undefined },
): Promise<Restarts | undefined> {
  if (deployments === undefined) return undefined;
  const done = await unlessFailing(
    operation.waitOrThrow['deployments.restart'](
      { deployments, at: new Date().toISOString() },
      {
        what: `the restart of the Deployments that run only on ${machine}`,
        then: 'their pods are evicted',
        giveUpMs: MINUTE,
        zone,
      },
    ),
  );
  const left = truncate(deployments.filter((name) => !done?.deployments.includes(name)).join(', '), 500);
  if (left === '') return done;
  if (scaleDownSince) throw createDeclinedFailure(`The node stays, because ${left} could not be restarted`);
  const error = `${left} could not be restarted, and may be down until Kubernetes has replaced the evicted pods`;
  operation.status.step(`restarts on ${machine}`, { state: 'failed', error });
  return done;
}
