import type { InEtcd, Some } from '../../activities/zone/catch-up-mutations.ts';
import { batchesOf } from '../../domain/batches.ts';
import type { Operation } from '../runtime/operation.ts';

/** In one activity, so that it stays brief and small. */
const AT_ONCE: Readonly<Record<InEtcd, number>> = {
  'discovery-member': 25,
  'node-admission': 25,
  'service-definition': 10,
  node: 50,
};

interface Step<K extends InEtcd> extends Omit<Some<K>, 'owner'> {
  readonly step: string;
  readonly summary: string;
}

/** One step, whatever the size of the zone, by which a restored etcd learns what has come since its time, or gone. */
export async function catchUp<K extends InEtcd>(
  operation: Operation,
  zone: string,
  verb: 'add' | 'forget',
  { step, summary, kind, plans }: Step<K>,
): Promise<void> {
  if (plans.length === 0) return;
  const { environment } = operation.input;
  const owner = { environment, zone, operation: operation.id, step, incarnation: 1, name: zone };
  const all = async () => {
    for (const some of batchesOf(plans, AT_ONCE[kind]))
      await operation.act(`restored.${verb}`, { kind, owner, plans: some }, summary, zone);
  };
  await operation.asStep(step, all, summary);
}
