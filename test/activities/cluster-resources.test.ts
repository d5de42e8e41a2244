/** Finding and deleting the volumes and load balancers that a cluster created. The test plays the controllers' part. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { clusterResourceMutations } from '../../activities/zone/cluster-resource-mutations.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { clusterResourceQueries } from '../../activities/zone/cluster-resource-queries.ts';
import { RECREATABLE_ANNOTATION } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { startControlPlane, type ControlPlane } from './control-plane.ts';
import { inActivity, retryActivity } from './run-handler.ts';

const namespace = 'default';
const PROVISIONED_BY = { 'pv.kubernetes.io/provisioned-by': 'ebs.csi.aws.com' };
const size = { storage: '1Gi' };

suite('AWS resources that a cluster created', () => {
  let plane: ControlPlane;
  before(async () => {
    plane = await startControlPlane();
    await retryActivity(() => api().core.readNamespace({ name: namespace }).catch(notYet));
  });
  after(() => plane.stop());

  const api = () => connectKubernetes(plane.access.kubernetes, new AbortController().signal);
  const notYet = () => {
    throw Object.assign(new Error('not yet'), { type: 'NotYet' });
  };
  const describe = () =>
    inActivity(() => clusterResourceQueries(plane.access.kubernetes)['cluster.made']({}));
  const release = () =>
    inActivity(() => clusterResourceMutations(plane.access.kubernetes)['cluster.released']({}));

  const addVolume = (name: string, policy: string, annotations: Record<string, string>) =>
    api().core.createPersistentVolume({
      body: {
        metadata: { name, annotations },
        spec: {
          capacity: size,
          accessModes: ['ReadWriteOnce'],
          persistentVolumeReclaimPolicy: policy,
          csi: { driver: 'ebs.csi.aws.com', volumeHandle: `vol-${name}` },
          claimRef: { namespace, name: `claim-${name}` },
        },
      },
    });
  const addClaim = (name: string, annotations: Record<string, string> = {}) =>
    api().core.createNamespacedPersistentVolumeClaim({
      namespace,
      body: {
        metadata: { name, annotations, finalizers: ['kubernetes.io/pvc-protection'] },
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: size }, storageClassName: '' },
      },
    });
  const unprotect = { metadata: { finalizers: null } } as unknown as object;

  test('does not wait if the cluster created none', async () => {
    assert.deepEqual(await describe(), { volumes: 0, loadBalancers: 0 });
    await release();
  });

  test('treats a volume as recreatable if it or its claim is annotated', async () => {
    await addVolume('data', 'Delete', PROVISIONED_BY);
    await addVolume('cache', 'Delete', PROVISIONED_BY);
    await addVolume('ledger', 'Retain', { ...PROVISIONED_BY, [RECREATABLE_ANNOTATION]: 'true' });
    for (const name of ['claim-data', 'claim-ledger']) await addClaim(name);
    await addClaim('claim-cache', { [RECREATABLE_ANNOTATION]: 'true' });
    assert.deepEqual(await describe(), { volumes: 3, loadBalancers: 0, kept: 'data of default/claim-data' });
  });

  test('deletes load balancers and volumes with the pods that use them, and keeps retained volumes', async () => {
    const { core } = api();
    await core.createNamespacedService({
      namespace,
      body: {
        metadata: { name: 'shop', finalizers: ['service.kubernetes.io/load-balancer-cleanup'] },
        spec: { type: 'LoadBalancer', ports: [{ port: 80 }] },
      },
    });
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'claim-cache' } }];
    const containers = [{ name: 'main', image: 'any' }];
    for (const [name, more] of Object.entries({ db: { volumes }, web: {} }))
      await core.createNamespacedPod({
        namespace,
        body: {
          metadata: { name },
          spec: { nodeName: 'node', terminationGracePeriodSeconds: 0, containers, ...more },
        },
      });
    await assert.rejects(release(), { type: 'NotYet' });
    const quota = { name: 'zonewright-no-claims', namespace };
    const created = await core.readNamespacedResourceQuota(quota);
    const hard = created.spec?.hard ?? {};
    const status = { hard, used: { persistentvolumeclaims: '3' } };
    await core.replaceNamespacedResourceQuotaStatus({ ...quota, body: Object.assign(created, { status }) });
    await assert.rejects(release(), {
      message: /load balancer of default\/shop, volume cache \(vol-cache\)$/,
    });
    const pods = await core.listNamespacedPod({ namespace });
    assert.deepEqual(
      pods.items.map(({ metadata }) => metadata?.name),
      ['web'],
    );
    await assert.rejects(addClaim('claim-of-another-pod'), { code: 403 });

    await core.patchNamespacedPersistentVolumeClaim({ name: 'claim-cache', namespace, body: unprotect });
    await assert.rejects(
      release(),
      { message: /volume cache \(vol-cache\)$/ },
      'still waits after the claim is deleted',
    );
    await core.deletePersistentVolume({ name: 'cache' });
    await core.patchPersistentVolume({ name: 'cache', body: unprotect }).catch(() => undefined);
    await assert.rejects(release(), { message: /has deleted the load balancer of default\/shop$/ });
    await core.patchNamespacedService({ name: 'shop', namespace, body: unprotect });
    await release();
    assert.equal((await describe()).volumes, 2);
    assert.equal((await core.readPersistentVolume({ name: 'data' })).metadata?.name, 'data');
  });
});
