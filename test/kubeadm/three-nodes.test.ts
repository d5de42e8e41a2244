/** Restores a real kubeadm cluster with three control-plane nodes. An observer outside asks all API servers all the time. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Agent, fetch } from 'undici';
import { AS_ROOT } from '../as-root.ts';
import { inOwnNetwork } from '../ingress/own-network.ts';
import { KUBEADM_TOOLS, KubeadmCluster } from './cluster.ts';
import { commandsOfGuide, endOf, followNextSteps, RESTORE, signalRestore, startUntil } from './restores.ts';

const COMMAND = `${RESTORE} --store s3://acme-etcd --key-file backup.key`;

inOwnNetwork(
  'a backup brings back a kubeadm cluster with three control-plane nodes',
  { file: import.meta.filename, count: 6, seconds: 1_800, tools: KUBEADM_TOOLS, ...AS_ROOT },
  () => {
    const cluster = new KubeadmCluster();
    const { kubectl } = cluster;
    let nodes, dispatcher;

    before(async () => {
      await cluster.open();
      nodes = await Promise.all([10, 11, 12].map((number, at) => cluster.boot(`cp${at + 1}`, number)));
      await cluster.init(nodes[0], `controlPlaneEndpoint: ${nodes[0].address}:6443`);
      for (const node of nodes.slice(1)) await cluster.join(node);
      await kubectl('taint nodes --all node-role.kubernetes.io/control-plane-');
      await cluster.deploySite('shop');
      await cluster.deploySite('pinned');
      await kubectl(`patch -n pinned deployment web -p '{"spec":{"template":{"spec":{"nodeName":"cp3"}}}}'`);
      await kubectl('rollout status -n pinned deployment web');
      await cluster.untilAnswers('shop', nodes[2]);
      for (const line of commandsOfGuide('The first backup')) await nodes[0].good(line);
      const key = await nodes[0].good('cat backup.key');
      for (const node of nodes.slice(1)) await node.good('cat > backup.key', key);
      await cluster.deleteSite('shop', nodes[2]);
      const [ca, cert, clientKey] = await Promise.all(
        ['ca.crt', 'apiserver-kubelet-client.crt', 'apiserver-kubelet-client.key'].map((file) =>
          nodes[0].good(`cat /etc/kubernetes/pki/${file}`),
        ),
      );
      dispatcher = new Agent({ connect: { ca, cert, key: clientKey } });
    });
    after(() => Promise.all([dispatcher?.destroy(), cluster.close()]));

    /** Returns the order in which the API servers have served the data with and without the namespace `shop`. */
    async function observeDuring(work) {
      const seen = [];
      const ended = new AbortController();
      const observe = async ({ address }) => {
        while (!ended.signal.aborted) {
          const options = { dispatcher, signal: AbortSignal.timeout(1_000) };
          const response = await fetch(`https://${address}:6443/api/v1/namespaces/shop`, options).catch(
            () => undefined,
          );
          await response?.text().catch(() => undefined);
          const data = { 200: 'restored', 404: 'previous' }[response?.status];
          if (data && seen.at(-1) !== data) seen.push(data);
          await sleep(100);
        }
      };
      const observers = nodes.map(observe);
      await work().finally(() => ended.abort());
      await Promise.all(observers);
      return seen;
    }

    async function assertServesNewSite(name, through) {
      await cluster.deploySite(name);
      for (const node of through) await cluster.untilAnswers(name, node);
    }

    test('nothing stops until the command runs on all nodes, and an abort ends it on all', async () => {
      const etcds = () => Promise.all(nodes.map((node) => node.good('pgrep -x etcd; ls /var/lib/etcd')));
      const before = await etcds();
      assert.match(await endOf(nodes[0].start(`${COMMAND} --without cp3`), 3), /cp3: it still answers/);
      const second = await startUntil(nodes[1], COMMAND, /waiting for cp1 and cp3/);
      const first = await startUntil(nodes[0], COMMAND, /waiting for cp3/);
      await signalRestore(nodes[0], 'INT');
      for (const one of [first, second]) assert.match(await endOf(one, 1), /aborted on cp1/);
      assert.deepEqual(await etcds(), before);
    });

    test('an abort on one node brings the previous data back on all', async () => {
      const seen = await observeDuring(async () => {
        const all = await Promise.all(
          nodes.map((node) => startUntil(node, COMMAND, /waiting for the controllers/)),
        );
        await sleep(3_000);
        await signalRestore(nodes[1], 'INT');
        for (const one of all) assert.doesNotMatch(await endOf(one, 1), /warning|Run on/);
        await assertServesNewSite('later', nodes);
      });
      assert.deepEqual(seen, ['previous', 'restored', 'previous']);
    });

    test('the nodes restore together, in any order and through a power cut', async () => {
      const seen = await observeDuring(async () => {
        const third = await startUntil(nodes[2], COMMAND, /waiting for cp1 and cp2/);
        const first = await startUntil(nodes[0], COMMAND, /waiting for cp2/);
        await startUntil(nodes[1], COMMAND, /stopping the API/);
        await nodes[1].cutPower();
        await nodes[1].boot();
        for (const one of [nodes[1].start(COMMAND), first, third]) await endOf(one, 0);
        for (const node of nodes) await cluster.untilAnswers('shop', node);
      });
      assert.deepEqual(seen, ['previous', 'restored']);
    });

    test('--undo stops nothing until it runs on all nodes', async () => {
      const seen = await observeDuring(async () => {
        const first = await startUntil(nodes[0], `${COMMAND} --undo`, /waiting for cp2 and cp3/);
        await kubectl('get namespace shop');
        for (const one of nodes.slice(1).map((node) => node.start(`${COMMAND} --undo`))) await endOf(one, 0);
        // cp2's etcd may have had no time to catch up after the power cut. The result then has commands.
        await followNextSteps(await endOf(first, 0), nodes);
        await cluster.untilAnswers('later', nodes[0]);
      });
      assert.deepEqual(seen, ['restored', 'previous']);
    });

    test('two nodes restore without a dead one, which then joins again as the result says', async () => {
      const [one, two, dead] = nodes;
      await dead.cutPower();
      const seen = await observeDuring(async () => {
        const waiting = await startUntil(one, COMMAND, /waiting for cp2 and cp3/);
        await endOf(two.start(`${COMMAND} --without cp3`), 0);
        const [commands] = /(?<=\nRun on cp1 as root.*\n)( {4}.*\n?)+/.exec(await endOf(waiting, 0));
        await dead.boot();
        await cluster.untilAnswers('shop', two);
        const join = (await one.good(commands)).split('\n').at(-1);
        await dead.good(
          `kubeadm reset --force --skip-phases=preflight,remove-etcd-member; rm -rf /var/lib/etcd/*; ${join}`,
        );
        await assertServesNewSite('rejoined', nodes);
      });
      assert.deepEqual(seen, ['previous', 'restored']);
    });

    test('a node that dies during a restore does not block the next, which names the Services that were on it', async () => {
      const others = nodes.slice(0, 2);
      const dead = nodes[2];
      const first = others.map((node) => node.start(COMMAND));
      await startUntil(dead, COMMAND, /stopping the API server/);
      await dead.cutPower();
      await signalRestore(others[0], 'INT');
      await Promise.all(first.map((one) => endOf(one, 1)));
      assert.match(
        (await others[0].run(`${COMMAND} --plan --without cp2,cp3`)).output,
        /Cannot restore without cp2/,
      );
      const outputs = await Promise.all(
        others.map((node) => endOf(node.start(`${COMMAND} --without cp3`), 0)),
      );
      for (const output of outputs)
        assert.match(output, /these Services have all their pods there.* pinned\/web/);
    });
  },
);
