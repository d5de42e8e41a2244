/** `node roll` with a real API server, controllers and Temporal. `test/kubeadm/node-roll.test.ts` has real machines too. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { rollRules } from '../../activities/node-roll/permissions.ts';
import { until } from '../waiting.ts';
import { budget, isReady, kubeconfigOf, PlayedCluster, workload } from './played-cluster.ts';
import { RollUser } from './roll-user.ts';

const PLAN = 'node roll --run ./action --expect reboot';
const ROLL = `${PLAN} --soak 1s --yes`;
const CONTROL_PLANE = { 'node-role.kubernetes.io/control-plane': '' };

let cluster, user;
before(async () => {
  cluster = await PlayedCluster.start();
  for (const name of ['w1', 'w2', 'w3']) await cluster.addNode(name, { pool: 'general' });
  await cluster.apply(
    'shop',
    workload('Deployment', 'cart', { replicas: 1 }),
    workload('DaemonSet', 'agent'),
    budget('cart', { minAvailable: 1 }),
  );
  await untilAllReady(4);
  user = await RollUser.of(cluster);
});
after(() => cluster.stop());
beforeEach(() => Object.assign(user, { actions: [], act: (node) => void cluster.reboot(node) }));
afterEach(() =>
  cluster.kubectl('delete -n kube-system --ignore-not-found configmap,lease zonewright-node-roll'),
);

const allPods = async () => (await cluster.api.core.listPodForAllNamespaces()).items;
const untilAllReady = (count) =>
  until('the pods', 60, async () => {
    const pods = await allPods();
    return pods.length >= count && pods.every(isReady);
  });
const cordoned = () =>
  cluster.kubectl('get nodes --field-selector=spec.unschedulable=true -o jsonpath={.items[*].metadata.name}');
const leftInCluster = () =>
  cluster.kubectl('get -n kube-system --ignore-not-found configmap,lease zonewright-node-roll -o name');

test('bad input is refused before anything starts', async () => {
  for (const [words, message] of [
    ['node roll --yes', /--expect: \(missing\).*--run: \(missing\)/s],
    ['node roll --run ./missing --expect restart', /--expect: "restart".*--run: "\.\/missing"/s],
    [`${ROLL} --selector=`, /--selector: ""/],
    [`${ROLL} --selector pool=nowhere`, /none matches "pool=nowhere"/],
    [`${ROLL} --selector ==`, /Cannot use --selector "=="/],
    [`${ROLL} --answer retry`, /has stopped at a question/],
    [`${ROLL} w9`, /"w9": there is no such node/],
    [`${ROLL} --kube-context staging`, /no context "staging".*its contexts: test/],
    [PLAN, /without a terminal/],
  ])
    assert.match((await user.run(words, 2)).output, message);
  assert.deepEqual([user.actions, await leftInCluster()], [[], '']);
});

test('the plan names what will block, be down or be lost, and changes nothing', async (t) => {
  const onW1 = { nodeSelector: { 'kubernetes.io/hostname': 'w1' } };
  const data = {
    volumes: [{ name: 'data', hostPath: { path: '/srv/db' } }],
    containers: [{ name: 'db', image: 'db', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
  };
  await cluster.apply(
    'plan',
    workload('StatefulSet', 'db', {}, { ...onW1, ...data }),
    budget('db', { maxUnavailable: 0 }),
    workload('DaemonSet', 'gateway', {}, onW1),
    workload('Deployment', 'tolerant', {}, { tolerations: [{ operator: 'Exists' }] }),
    workload(
      'DaemonSet',
      'minio',
      {},
      { ...data, volumes: [{ name: 'data', hostPath: { path: '/var/lib/minio' } }] },
    ),
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'db' },
      spec: { selector: { app: 'db' }, ports: [{ port: 1 }] },
    },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'debug' },
      spec: { containers: [{ name: 'main', image: 'main' }] },
    },
  );
  t.after(() => cluster.kubectl('delete -n plan statefulset,deployment,daemonset,pdb,service,pod --all'));
  await untilAllReady(11);
  await until(
    'the budget',
    30,
    async () => (await cluster.kubectl('get -n plan pdb db -o jsonpath={.status.currentHealthy}')) === '1',
  );
  const versions = () =>
    cluster.kubectl('get nodes,deployments -A -o jsonpath={.items[*].metadata.resourceVersion}');
  const before_ = await versions();
  const { nodes, findings, missingPermissions } = JSON.parse(
    (await user.run(`${PLAN} --plan --json`)).stdout,
  );
  assert.deepEqual([nodes.map(({ name }) => name), missingPermissions], [['w1', 'w2', 'w3'], []]);
  assert.deepEqual(findings, {
    blocked: ['StatefulSet plan/db: The disruption budget db needs 1 healthy pods and has 1 currently'],
    down: ['DaemonSet plan/gateway', 'Deployment plan/tolerant', 'StatefulSet plan/db'],
    returning: ['Deployment plan/tolerant'],
    interrupted: [],
    daemonPaths: ['DaemonSet plan/minio: /var/lib/minio'],
    withoutRoom: ['StatefulSet plan/db'],
    withoutPreStop: ['StatefulSet plan/db'],
    restarted: ['Deployment shop/cart'],
    lost: ['plan/debug'],
    emptied: [],
    data: ['w1: host path /srv/db of plan/db-0'],
    unhealthy: [],
  });
  assert.match(
    (await user.run(`${PLAN} --plan`)).stdout,
    /^roll 3 nodes of context "test".*Disruption budgets will block/s,
  );
  assert.deepEqual([await versions(), await leftInCluster()], [before_, '']);
});

test("a user with an exec plugin and exactly the plan's permissions rolls in batches", async (t) => {
  await cluster.kubectl('create serviceaccount roller');
  const expiry = `$(${process.execPath} -p 'new Date(Date.now() + 8000).toISOString()')`;
  const token = await cluster.kubectl('create token roller');
  user.script(
    'plugin',
    `echo "$KUBERNETES_EXEC_INFO" >>plugin.log; echo '{"status":{"token":"${token}","expirationTimestamp":"'${expiry}'"}}'`,
  );
  writeFileSync(
    join(user.home, 'own.yaml'),
    kubeconfigOf(cluster.access, {
      exec: { apiVersion: 'client.authentication.k8s.io/v1', command: './plugin' },
    }),
  );
  const grant = (name, { group = '', resources, verbs, namespace, name: only }) => {
    const kind = namespace ? 'Role' : 'ClusterRole';
    const metadata = { name, namespace };
    const subjects = [{ kind: 'ServiceAccount', name: 'roller', namespace: 'default' }];
    const rules = [{ apiGroups: [group], resources, verbs, resourceNames: only && [only] }];
    const items = [
      { kind, metadata, rules },
      {
        kind: `${kind}Binding`,
        metadata,
        subjects,
        roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind, name },
      },
    ];
    return items.map((one) => ({ apiVersion: 'rbac.authorization.k8s.io/v1', ...one }));
  };
  const apply = (items) =>
    cluster.kubectl('apply -f -', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const rules = [{ resources: ['namespaces'], verbs: ['get'] }, ...rollRules('default')];
  await apply(
    rules
      .filter(({ resources }) => resources[0] !== 'pods/eviction')
      .flatMap((rule, at) => grant(`roller-${at}`, rule)),
  );
  const command = `${ROLL} --kubeconfig own.yaml --max-unavailable 2 --before ./before --check ./check --json`;
  user.script('before', 'echo "$ZONEWRIGHT_NODE_NAME $(kubectl config current-context)" >>before.log');
  user.script('check', 'echo all is well');
  assert.match(
    (await user.run(command, 3)).output,
    /Missing permissions.*:\n {2}create pods\/eviction\nerror/,
  );
  await apply(grant('roller-evicts', { resources: ['pods/eviction'], verbs: ['create'] }));
  await cluster.kubectl('cordon w3');
  t.after(() => cluster.kubectl('uncordon w3'));
  let fewest = Infinity;
  let mostOff = 0;
  cluster.onPods = (pods) => {
    fewest = Math.min(
      fewest,
      pods.filter((pod) => pod.metadata.labels?.app === 'cart' && isReady(pod)).length,
    );
    mostOff = Math.max(mostOff, [...cluster.nodes.values()].filter(({ isOn }) => !isOn).length);
  };
  user.act = (node) => void cluster.reboot(node, 8_000);
  const { stdout, output } = await user.run(command);
  assert.deepEqual(
    [JSON.parse(stdout).result.rolled, user.actions[0], user.actions.slice(1).toSorted(), fewest, mostOff],
    [3, 'w1', ['w2', 'w3'], 1, 2],
  );
  assert.deepEqual(readFileSync(join(user.home, 'before.log'), 'utf8').trim().split('\n').toSorted(), [
    'w1 test',
    'w2 test',
    'w3 test',
  ]);
  assert.match(output, /w1 \| acting on w1/);
  assert.ok(readFileSync(join(user.home, 'plugin.log'), 'utf8').match(/"kind":"ExecCredential"/g).length > 3);
  assert.deepEqual([await cordoned(), await leftInCluster(), (await allPods()).length], ['w3', '', 4]);
});

test('a failed action is repeated only after an answer, and a second roll never overlaps', async () => {
  user.act = () => Promise.reject(new Error('no'));
  assert.match(
    (await user.run(`${ROLL} w1 w2`, 1)).output,
    /For w1, action exited with code 7.*Still cordoned: w1/s,
  );
  await user.run(`${ROLL} w1 w2`, 1);
  assert.match(
    (await user.run(`${ROLL} w3`, 3)).output,
    /is unfinished \(w1 w2 --run action --expect reboot\)/,
  );
  assert.deepEqual([user.actions, await cordoned()], [['w1'], 'w1']);
  user.act = (node) => void cluster.reboot(node, 6_000);
  const first = await user.startUntil(`${ROLL} w1 w2 --answer retry`, /acting on w1/);
  assert.match((await user.run(`${ROLL} w1 w2`, 3)).output, /another roll is running/);
  assert.equal(await first.ended, 0, first.output);
  assert.deepEqual([user.actions, await cordoned()], [['w1', 'w1', 'w2'], '']);
});

test('an action whose outcome is unknown is not repeated', async () => {
  const command = 'node roll w1 --run ./action --expect nothing --soak 0s --yes';
  user.act = () => sleep(1_000);
  const killed = await user.startUntil(command, /acting on w1/);
  killed.child.kill('SIGKILL');
  assert.match((await user.run(command, 1)).output, /An earlier process started the action for w1/);
  await user.run(`${command} --answer continue`);
  assert.deepEqual([user.actions, await cordoned()], [['w1'], '']);
});

test('a node that fails its probe stays cordoned, also after --abort', async () => {
  user.act = async (node) => {
    await cluster.reboot(node);
    cluster.nodes.get(node).hasBrokenNetwork = true;
  };
  assert.match((await user.run(`${ROLL} --timeout 15s`, 1)).output, /the probe pod on w1 cannot reach a pod/);
  assert.match((await user.run('node roll --abort --yes', 1)).output, /still cordoned: w1: the probe pod/);
  assert.deepEqual([user.actions, await cordoned(), await leftInCluster()], [['w1'], 'w1', '']);
  cluster.nodes.get('w1').hasBrokenNetwork = false;
  // The cordon is now the user's.
  assert.match((await user.run(`${PLAN} --plan`)).output, /Cordoned, and will stay so:\n {2}w1/);
  await cluster.kubectl('uncordon w1');
});

test('Ctrl-C during a drain uncordons the node, and keeps the last pod of a failing workload', async (t) => {
  cluster.failing.add('shop');
  t.after(() => cluster.failing.clear());
  const node = (await allPods()).find(({ metadata }) => metadata.labels.app === 'cart').spec.nodeName;
  const roll = await user.startUntil(`${ROLL} ${node}`, /waiting for its replacement to serve/);
  roll.child.kill('SIGINT');
  assert.equal(await roll.ended, 1, roll.output);
  assert.match(
    (await user.run(`${ROLL} ${node} --drain-deadline 5s`, 1)).output,
    /last ready pod of Deployment shop\/cart/,
  );
  assert.deepEqual([user.actions, await cordoned()], [[], '']);
});

test('a failing check holds the next node', async () => {
  await untilAllReady(4);
  user.script('check', '! test -e broken');
  user.script('breaks', 'touch broken; exec ./action');
  const command =
    'node roll w1 w2 --run ./breaks --expect reboot --check ./check --soak 1s --timeout 12s --yes';
  assert.match((await user.run(command, 1)).output, /healthy after w1.*check exited with code 1/);
  assert.deepEqual(user.actions, ['w1']);
  assert.match((await user.run(command.replace('--yes', '--plan'))).output, /already run.*:\n {2}w1\n\n/);
  // The check has recovered, so its question does not come again. The answer is not used for the same question about w2.
  rmSync(join(user.home, 'broken'));
  assert.match((await user.run(`${command} --answer continue`, 1)).output, /healthy after w2.*no terminal/s);
  await user.run('node roll --abort --yes');
});

test('control-plane nodes go only when selected, and while etcd keeps its quorum', async (t) => {
  t.after(() => Promise.all(['cp1', 'cp2', 'cp3'].map((name) => cluster.deleteNode(name))));
  for (const name of ['cp1', 'cp2']) await cluster.addNode(name, CONTROL_PLANE);
  assert.match((await user.run(`${PLAN} --plan`)).output, /Left alone:\n {2}cp1 \(control plane\)/);
  assert.match((await user.run(`${ROLL} cp1`, 3)).output, /etcd would lose its quorum without cp1/);
  // As RKE1 spells the role.
  await cluster.addNode('cp3', { 'node-role.kubernetes.io/controlplane': 'true' });
  await untilAllReady(7);
  cluster.nodes.get('cp3').isOn = false;
  assert.match(
    (await user.run(`${ROLL} cp1 --timeout 20s`, 1)).output,
    /node cp3 does not report.*"zonewright node roll --abort" ends it/s,
  );
  cluster.nodes.get('cp3').isOn = true;
  await user.run('node roll --abort --yes');
  await user.run(`${ROLL} w1 cp2 cp1 --max-unavailable 3`);
  assert.deepEqual(user.actions, ['cp2', 'cp1', 'w1']);
});

test('a node that an autoscaler adds during the drain is no replacement, and a skip never starts the roll again', async () => {
  await cluster.addNode('old', { pool: 'replaced' });
  user.script('scales', 'touch scale; echo scaling; while [ -e scale ]; do sleep 0.2; done');
  user.act = (node) => cluster.deleteNode(node);
  const command =
    'node roll --selector pool=replaced --before ./scales --run ./action --expect replace --soak 0s --timeout 10s --yes';
  const roll = await user.startUntil(command, /scaling/);
  await cluster.addNode('scaled', { pool: 'replaced' });
  rmSync(join(user.home, 'scale'));
  assert.equal(await roll.ended, 1, roll.output);
  assert.match(roll.output, /no new machine has joined/);
  for (const more of [' --answer skip', ''])
    assert.match((await user.run(command + more, 1)).output, /ended without old/);
  assert.deepEqual(user.actions, ['old']);
  await cluster.deleteNode('scaled');
});

test('a Job that must not be disturbed is named, and evicted only after an answer', async (t) => {
  const ownerReferences = [
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      name: 'job',
      controller: true,
      uid: await cluster.kubectl('create configmap job -o jsonpath={.metadata.uid}'),
    },
  ];
  const metadata = {
    name: 'migrate',
    ownerReferences,
    annotations: { 'karpenter.sh/do-not-disrupt': 'true' },
  };
  await cluster.apply('default', {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata,
    spec: { nodeName: 'w2', restartPolicy: 'Never', containers: [{ name: 'main', image: 'main' }] },
  });
  t.after(() => cluster.kubectl('delete pod migrate --ignore-not-found'));
  assert.match(
    (await user.run(`${ROLL} w2`, 1)).output,
    /Interrupted.*default\/migrate.*Rolling w2 deletes pod default\/migrate/s,
  );
  assert.deepEqual(
    [user.actions, await cordoned(), await cluster.kubectl('get pods -o name')],
    [[], '', 'pod/migrate'],
  );
});

test('a Deployment that cannot be restarted loses its only pod only after an answer', async (t) => {
  await cluster.apply(
    'full',
    { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'pods' }, spec: { hard: { pods: 1 } } },
    workload('Deployment', 'only', { replicas: 1 }),
  );
  t.after(() => cluster.kubectl('delete -n full deployment only --cascade=foreground'));
  await untilAllReady(5);
  const podOf = () => cluster.kubectl('get -n full pods -o jsonpath={.items[*].metadata.name}');
  const pod = await podOf();
  const node = await cluster.kubectl('get -n full pods -o jsonpath={..nodeName}');
  assert.match((await user.run(`${ROLL} ${node}`, 1)).output, /No new pod could be started for full\/only/);
  assert.deepEqual([user.actions, await podOf()], [[], pod]);
  await user.run(`${ROLL} ${node} --answer continue`);
  assert.deepEqual(user.actions, [node]);
});

test('a continued roll keeps a last pod that its first plan has not announced as down', async (t) => {
  const affinity = {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'pair' } } },
      ],
    },
  };
  for (const name of ['p1', 'p2']) await cluster.addNode(name, { pool: 'pair' });
  await cluster.apply(
    'pair',
    workload('Deployment', 'pair', { replicas: 2 }, { affinity, nodeSelector: { pool: 'pair' } }),
  );
  t.after(async () => {
    await cluster.kubectl('delete -n pair deployment pair --cascade=foreground');
    for (const name of ['p1', 'p2']) await cluster.deleteNode(name);
  });
  await untilAllReady(8);
  user.act = () => Promise.reject(new Error('no'));
  const command = `${ROLL} p1 p2 --timeout 5s --drain-deadline 4s`;
  await user.run(command, 1);
  assert.match(
    (await user.run(`${command} --answer skip`, 1)).output,
    /pair has 1 of 2.*Still cordoned: p1/s,
  );
  assert.match((await user.run(command, 1)).output, /error: .*healthy before p2.*Still cordoned: p1/s);
  assert.match(
    (await user.run(`${command} --answer continue`, 1)).output,
    /last ready pod of Deployment pair\/pair/,
  );
  assert.match((await user.run('node roll --abort --yes', 1)).output, /still cordoned: p1: it was skipped/);
  assert.deepEqual([user.actions, await cordoned()], [['p1'], 'p1']);
});

test('the action does not start on a node that has got a pod since its drain', async (t) => {
  const pod = (name, more) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, ...more },
    spec: { nodeName: 'w3', containers: [{ name: 'main', image: 'main' }] },
  });
  await cluster.apply('default', pod('slow', { finalizers: ['example.com/slow'] }));
  t.after(() => cluster.kubectl('delete pod late'));
  const roll = await user.startUntil(`${ROLL} w3 --force`, /the pods of w3 to leave/);
  // Later than any pod that the scheduler can have placed just before the cordon.
  await sleep(12_000);
  await cluster.apply('default', pod('late'));
  await cluster.kubectl('patch pod slow --type=merge -p {"metadata":{"finalizers":null}}');
  assert.equal(await roll.ended, 1, roll.output);
  assert.match(roll.output, /w3 has got pod default\/late since its drain/);
  assert.deepEqual(user.actions, []);
});

test('an action without evidence of its end is never left running', async () => {
  user.act = () => sleep(30_000);
  const { output } = await user.run('node roll w1 --run ./action --expect nothing --timeout 5s --yes', 1);
  assert.match(output, /the action for w1 to end.*"wait" waits again\.$/m);
  await user.run('node roll --abort --yes');
});

test('a kubelet version is evidence, and nodes that have it are left alone', async () => {
  const upgrade = (name) =>
    cluster.api.core.patchNodeStatus({ name, body: { status: { nodeInfo: { kubeletVersion: 'v1.34.1' } } } });
  await upgrade('w2');
  user.act = (node) => node === 'w1' && upgrade(node);
  const { output } = await user.run(
    'node roll --run ./action --expect v1.34.1 --soak 0s --timeout 12s --yes',
    1,
  );
  assert.match(output, /w2 \(has v1\.34\.1\).*w3 to come back.*v1\.34\.0/s);
  assert.deepEqual([user.actions, await cordoned()], [['w1', 'w3'], 'w3']);
  await user.run('node roll --abort --yes');
});

test('a zone is refused', async (t) => {
  await cluster.kubectl('label node w1 zonewright.dev/slot=0');
  t.after(() => cluster.kubectl('label node w1 zonewright.dev/slot-'));
  assert.match((await user.run(ROLL, 3)).output, /is a zone; "zonewright zone update"/);
});
