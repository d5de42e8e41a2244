import { Context } from '@temporalio/activity';
import { nextOpening, parseWindow } from '../../domain/maintenance-window.ts';
import { assumptionsOfUpdate } from '../../domain/plans/zone/update-assumptions.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { planStore, readPlan } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';

export const windowQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>, bucket: string) => ({
  /** Returns when a window is next open. A workflow must not compute that: time zone rules can change before a replay. */
  'window.opens': asActivity(
    'check the maintenance window',
    async ({ window, nowMs }: { readonly window: string; readonly nowMs: number }) =>
      nextOpening(parseWindow(window), nowMs),
  ),

  /** Hashes what an update still relies on after `done` machine changes. */
  'update.assumptions': asActivity(
    'compare the plan with the zone',
    async ({ operation, done }: { readonly operation: string; readonly done: number }) => {
      const signal = Context.current().cancellationSignal;
      const plan = await readPlan<'UpdateZone'>(planStore(s3, bucket), operation, signal);
      const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(plan.zone) }, signal);
      return assumptionsOfUpdate(manifest, plan, done);
    },
  ),
});
