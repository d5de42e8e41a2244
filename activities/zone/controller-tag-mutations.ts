import { CreateTagsCommand, DeleteTagsCommand } from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { chunksOf } from '../../domain/pagination.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { controllerTags, hasControllerRoles } from '../../domain/zone/steps/tagged-steps.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ResourceHandlers } from '../runtime/handler-types.ts';
import { findLeftovers } from './sweep-queries.ts';
import { TAGGING_BATCH_SIZE } from './update-mutations.ts';

export const controllerTagMutations = (
  { ec2, s3 }: Pick<WorkerAwsClients, 'ec2' | 's3'>,
  handlers: Partial<ResourceHandlers>,
) => ({
  /** Sets the tags by which in-cluster controllers find AWS resources, or removes them if the spec has no controller. */
  'zone.controllerTags': asActivity(
    'tag the zone for its controllers',
    async ({ bucket, zone }: { readonly bucket: string; readonly zone: string }) => {
      const abortSignal = Context.current().cancellationSignal;
      const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, abortSignal);
      const { spec, domain, environment, made } = manifest;
      // Ask EC2 what exists, because it refuses to tag an instance that is gone.
      const wanted = {
        scope: { zone, environment },
        kinds: ['subnet', 'security-group', 'instance'],
      } as const;
      const existing = new Set(
        (await findLeftovers(handlers, wanted, abortSignal)).map((one) => one.leftover.id),
      );
      const tagged = made.flatMap(({ kind, step, owner: { role }, ref }) =>
        ref === undefined || !existing.has(ref.id)
          ? []
          : Object.entries(controllerTags(domain, { kind, step, role }))
              .filter(([Key]) => spec.tags?.[Key] === undefined)
              .map(([Key, Value]) => ({ id: ref.id, Key, Value })),
      );
      for (const [Key, all] of Map.groupBy(tagged, (one) => one.Key))
        for (const batch of chunksOf(all, TAGGING_BATCH_SIZE)) {
          const request = { Resources: batch.map(({ id }) => id), Tags: [{ Key, Value: all[0]?.Value }] };
          if (hasControllerRoles(spec)) await ec2.send(new CreateTagsCommand(request), { abortSignal });
          else await ec2.send(new DeleteTagsCommand(request), { abortSignal });
        }
    },
  ),
});
