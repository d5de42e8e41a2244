import type { RestorePlan } from '../../domain/zone/restore.ts';
import { workersJoinAgain } from './restore-workers.ts';
import type { Operation } from '../frame/operation.ts';

interface Restored {
  /** Of the fresh director. */
  readonly instanceId: string;
  readonly mark: string | undefined;
  readonly seed: () => Promise<void>;
}

/** Real answers, from etcd up to a pod, by the way that everybody takes. */
export async function zoneWorks(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  { machine, snapshot, hash }: RestorePlan,
  { instanceId, mark, seed }: Restored,
) {
  const restored = {
    ...(snapshot.nonce === undefined ? {} : { nonce: snapshot.nonce }),
    servers: [machine.privateIp],
    ...(mark === undefined ? {} : { mark }),
  };
  const found = await operation.waitFor('etcd.restored', restored, {
    what: 'the restored etcd to hold what it must',
    zone,
  });
  await operation.waitFor(
    'etcd.health',
    { members: 1 },
    { what: 'the restored etcd to take and give back a value', zone },
  );
  await seed();
  await operation.waitFor('apiserver.ready', {}, { what: 'the API server to be ready', zone });
  await operation.waitFor(
    'components.ready',
    { instanceId },
    { what: 'controller-manager and scheduler', zone },
  );
  await workersJoinAgain(operation, { zone, bucket });
  const probe = { name: `restore-${hash.slice(0, 8)}` };
  await operation.waitFor('pod.answers', probe, { what: 'a pod to answer', zone });
  await operation.act('pod.remove', probe, 'removing the pod that answered', zone);
  return found;
}
