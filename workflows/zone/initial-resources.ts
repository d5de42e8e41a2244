import { MINUTE } from '../../domain/durations.ts';
import type { ObjectRef } from '../../domain/zone/initial-resources.ts';
import type { ZonePlan } from '../../domain/zone/plan.ts';
import type { Operation } from '../frame/operation.ts';

/** Applies what a zone begins with, in the order of its file, and waits until each part of it is ready. */
export async function applyInitialResources(operation: Operation, plan: ZonePlan): Promise<void> {
  const { zone, bucket, resources = [] } = plan;
  for (const { name, digest, stages } of resources) {
    const until = { what: `${name} to be ready`, giveUpMs: 20 * MINUTE, progressMs: 5 * MINUTE, zone };
    const byReference = async (count: number) => {
      for (let stage = 0; stage < count; stage++) {
        const ref = { bucket, digest, stage };
        const { awaited } = await operation.act('resources.apply', ref, `applying ${name}`, zone);
        if (awaited > 0) await operation.waitFor('resources.ready', ref, until);
      }
    };
    // For a border of 0.2.0, and in the histories of that release: the objects travel in payloads.
    const inline = async () => {
      const objects = await applied(operation, { zone, bucket, name, digest });
      if (objects.length > 0) await operation.waitFor('objects.ready', { objects }, until);
    };
    const body = stages === undefined ? inline : () => byReference(stages);
    await operation.asStep(`resources/${name}`, body, `applying ${name}`);
  }
}

/** Returns what takes a while to be ready. */
async function applied(
  operation: Operation,
  { zone, bucket, name, digest }: { zone: string; bucket: string; name: string; digest: string },
): Promise<ObjectRef[]> {
  const awaited: ObjectRef[] = [];
  for (let from: number | undefined = 0; from !== undefined;) {
    const page: { namespace: string; objects: readonly string[]; next?: number } = await operation.look(
      'resources.page',
      { bucket, digest, from },
      `reading ${name}`,
    );
    const { next, ...objects } = page;
    awaited.push(...(await operation.act('objects.apply', objects, `applying ${name}`, zone)));
    from = next;
  }
  return awaited;
}
