import type { EtcdOnlyKind, ResourceBatch } from '../../activities/zone/catch-up-mutations.ts';
import { chunksOf } from '../../domain/pagination.ts';
import type { Operation } from '../runtime/operation.ts';

/** Resources per activity, to keep each activity short and its payload small. */
const BATCH_SIZES: Readonly<Record<EtcdOnlyKind, number>> = {
  'discovery-member': 25,
  'node-admission': 25,
  'service-definition': 10,
  'service-placement': 10,
  node: 50,
};

interface Step<K extends EtcdOnlyKind> extends Omit<ResourceBatch<K>, 'owner'> {
  readonly step: string;
  readonly summary: string;
}

/** Adds resources to, or removes them from, an etcd that has missed changes. All of them count as one operation step. */
export async function applyMissedChangesToEtcd<K extends EtcdOnlyKind>(
  operation: Operation,
  zone: string,
  verb: 'add' | 'forget',
  { step, summary, kind, plans }: Step<K>,
): Promise<void> {
  if (plans.length === 0) return;
  const { environment } = operation.input;
  const owner = { environment, zone, operation: operation.id, step, incarnation: 1, name: zone };
  const apply = verb === 'add' ? operation.mutate['restored.add'] : operation.mutate['restored.forget'];
  const all = async () => {
    for (const batch of chunksOf(plans, BATCH_SIZES[kind]))
      await apply({ kind, owner, plans: batch }, summary, zone);
  };
  await operation.asStep(step, all, summary);
}
