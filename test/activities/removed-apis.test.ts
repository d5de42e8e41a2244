/** Finds the uses of an API that Kubernetes 1.33 deprecates and 1.34 removes, on real API servers of both versions. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { createCollectionClient } from '../../activities/cloud/kubernetes/collections.ts';
import { removedApiQueries } from '../../activities/zone/removed-api-queries.ts';
import { isAmongKinds, kindsRemovedBy } from '../../domain/objects/removed-apis.ts';
import { startResettingServer } from '../planning/refusing-servers.ts';
import { startApiServer, type TestApiServer } from './api-server-fixture.ts';
import { startEtcd, type TestEtcd } from './etcd-fixture.ts';
import { inActivity } from './run-handler.ts';
import { deadlineMs } from '../waiting.ts';

const OLD = '1.33.4';
const NEW = '1.34.3';
const GROUP = 'admissionregistration.k8s.io';
const NO_ENCRYPTION = JSON.stringify({
  apiVersion: 'apiserver.config.k8s.io/v1',
  kind: 'EncryptionConfiguration',
  resources: [{ resources: ['secrets'], providers: [{ identity: {} }] }],
});
/** Beta and alpha APIs are off unless a recipe turns them on like this. */
const flags = ['--runtime-config=api/all=true', '--feature-gates=DynamicResourceAllocation=true'];

let etcd: TestEtcd;
let server: TestApiServer;
before(async () => {
  etcd = await startEtcd();
  server = await startApiServer(etcd, NO_ENCRYPTION, { kubernetes: OLD, flags });
});
after(async () => {
  await server?.stop();
  await etcd?.stop();
});

const api = () => createCollectionClient(server.access, AbortSignal.timeout(deadlineMs(60)));
const findUses = (version: string, servers = [server.access.server]) =>
  inActivity(() =>
    removedApiQueries(server.access)['apis.removed']({ version, kinds: kindsRemovedBy(version), servers }),
  );
const servedKindsRemovedByNew = async () =>
  (await api().types()).filter((type) => isAmongKinds(kindsRemovedBy(NEW), type)).map(({ kind }) => kind);

function createBinding(name: string, version: string) {
  const type = { apiVersion: `${GROUP}/${version}`, kind: 'ValidatingAdmissionPolicyBinding' };
  return api().create(
    { ...type, plural: 'validatingadmissionpolicybindings', namespaced: false },
    { ...type, metadata: { name }, spec: { policyName: 'none', validationActions: ['Audit'] } },
  );
}

const NOTHING = { requested: [], objects: { count: 0, first: [] }, unchecked: [] };

test('neither the current API, a deprecated one that stays, nor the search itself counts as a use', async () => {
  await createBinding('current', 'v1');
  await api().listAll({ apiVersion: 'v1', kind: 'Endpoints', plural: 'endpoints', namespaced: true });
  await findUses(NEW);
  assert.deepEqual(await findUses(NEW), NOTHING);
});

test('a request to a removed API is named, and so are the object that it wrote and its client', async () => {
  await createBinding('outdated', 'v1beta1');
  const { requested, objects } = await findUses(NEW);
  assert.deepEqual(requested, [`${GROUP}/v1beta1 validatingadmissionpolicybindings`]);
  assert.equal(objects.count, 1);
  assert.match(
    objects.first[0] ?? '',
    /^ValidatingAdmissionPolicyBinding outdated, written through \S+\/v1beta1 by "zonewright\S*"$/,
  );
  assert.deepEqual(await findUses('1.33.9'), NOTHING);
});

test('an alpha API that is removed without having been deprecated is named too', async () => {
  const apiVersion = 'resource.k8s.io/v1alpha3';
  await api().listAll({ apiVersion, kind: 'DeviceClass', plural: 'deviceclasses', namespaced: false });
  assert.ok((await findUses(NEW)).requested.includes(`${apiVersion} deviceclasses`));
});

test('an API that the table lacks is named if the API server announces its removal', async () => {
  const query = { version: NEW, kinds: [], servers: [server.access.server] };
  const { requested } = await inActivity(() => removedApiQueries(server.access)['apis.removed'](query));
  assert.deepEqual(requested, [`${GROUP}/v1beta1 validatingadmissionpolicybindings`]);
});

test('an API server that does not answer is reported, and the others are still read', async () => {
  const resetting = `https://${await startResettingServer()}`;
  const { requested, unchecked } = await findUses(NEW, [server.access.server, resetting]);
  assert.notEqual(requested.length, 0);
  assert.match(unchecked.join(), /^requests to https:\/\/127\.0\.0\.1:\d+: /);
});

test('the table has exactly the kinds that the old version serves and the new one does not', async () => {
  const old = await api().types();
  const expected = await servedKindsRemovedByNew();
  await server.stop();
  server = await startApiServer(etcd, NO_ENCRYPTION, { kubernetes: NEW, flags });
  const now = await api().types();
  assert.deepEqual(
    old.filter((type) => !isAmongKinds(now, type)).map(({ kind }) => kind),
    expected,
  );
  assert.equal(expected.length, 6);
});
