/** Rolls the nodes of a real kubeadm cluster under requests, from the installed package and as a user without root. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CODE_ROOT } from '../../bin/installation.ts';
import { AS_ROOT } from '../as-root.ts';
import { inOwnNetwork } from '../ingress/own-network.ts';
import { until } from '../waiting.ts';
import { KUBEADM_TOOLS } from './cluster.ts';
import { endOf } from './restores.ts';
import { ETCD_NODE_PORT, etcdManifest, RolledCluster, webManifest } from './rolled-cluster.ts';

const WORKERS = ['w1', 'w2', 'w3'];
const WEB = { name: 'cart', nodePort: 30_080, replicas: 1, hasPreStop: true };
const ROLL = 'zonewright node roll --kubeconfig prod.yaml --soak 5s --yes';

inOwnNetwork(
  'node roll patches, reboots and replaces the nodes of a kubeadm cluster',
  { file: import.meta.filename, count: 4, seconds: 2_700, tools: KUBEADM_TOOLS, ...AS_ROOT },
  () => {
    const rolled = new RolledCluster();
    const { kubectl } = rolled.cluster;

    before(async () => {
      await rolled.open(WORKERS);
      await rolled.deploy(`${webManifest(WEB)}---${etcdManifest(WORKERS)}`);
    });
    after(() => rolled.cluster.close());

    const run = async (script, code = 0) => {
      const output = await endOf(rolled.asUser(script), code);
      if (process.env['ZONEWRIGHT_SHOW_OUTPUT']) console.log(output);
      return output;
    };
    const cordoned = () =>
      kubectl('get nodes --field-selector=spec.unschedulable=true -o jsonpath={.items[*].metadata.name}');
    const bootIds = () =>
      Promise.all([...rolled.workers.values()].map((one) => one.good('cat /proc/sys/kernel/random/boot_id')));
    /** Writes an action that first logs its node. */
    const writeAction = (name, body) =>
      run(
        `printf '%s\\n' '#!/bin/sh -e' 'echo $ZONEWRIGHT_NODE_NAME >>${name}.log' '${body}' >${name}; chmod +x ${name}`,
      );
    const logOf = async (name) => (await run(`cat ${name}.log`)).trim().split('\n');

    /** Asserts that the one-pod Deployment loses no request, and that etcd takes writes throughout, apart from its elections. */
    async function underRequests(work, hasEtcd = true) {
      await until(
        'the Service answers',
        60,
        async () => (await rolled.cluster.admin.run('curl -sfm 2 http://10.77.0.10:30080/')).code === 0,
      );
      const stopWeb = rolled.sendRequests(WEB.nodePort);
      const stopEtcd = hasEtcd
        ? rolled.sendRequests(ETCD_NODE_PORT, '/v3/kv/put', '{"key":"a2V5"}')
        : undefined;
      let web, etcd;
      await work().finally(async () => ([web, etcd] = await Promise.all([stopWeb(), stopEtcd?.()])));
      console.log(JSON.stringify({ web, etcd }));
      assert.ok(web.sent > 100 && web.failed === 0, JSON.stringify(web));
      assert.ok(!etcd || etcd.longestGapMs < 8_000, JSON.stringify(etcd));
    }

    test('the guide patches and reboots every node', async () => {
      const guide = readFileSync(join(CODE_ROOT, 'docs/start/node-roll.md'), 'utf8');
      const before_ = await bootIds();
      const outputs = [];
      await underRequests(async () => {
        for (const [, block] of guide.matchAll(/```sh\n([^]*?)\n```/g)) outputs.push(await run(block));
      });
      assert.match(outputs[1], /No other node has room for a pod of:\n {2}StatefulSet shop\/store/);
      assert.match(outputs[2], /rolled 3 nodes/);
      assert.deepEqual(
        (await bootIds()).filter((id) => before_.includes(id)),
        [],
      );
      for (const worker of rolled.workers.values())
        assert.equal(await worker.good('cat /var/log/apt-calls'), 'update\nupgrade');
      assert.equal(await cordoned(), '');
    });

    test('after kill -9 at every step, the action has run once for each node', async () => {
      await writeAction('logged', 'echo "patching $ZONEWRIGHT_NODE_NAME"; sleep 2; ./patch-and-reboot.sh');
      await writeAction('before', 'echo "preparing $ZONEWRIGHT_NODE_NAME"; sleep 2');
      const command = `${ROLL} --run ./logged --before ./before --expect reboot`;
      await underRequests(async () => {
        for (const step of [
          /try the probe/,
          /preparing w1/,
          /drain w1/,
          /patching w1/,
          /soak after w1/,
          /wait for w2/,
          /probe w3/,
        ]) {
          const started = rolled.asUser(command);
          let hasEnded = false;
          void started.ended.then(() => (hasEnded = true));
          await until(`${step}`, 300, async () => step.test(started.output) || hasEnded, 10);
          assert.match(started.output, step);
          await rolled.laptop.good("pkill -9 --full '[c]li.mjs node roll'");
          await started.ended;
        }
        await run(command);
      });
      assert.deepEqual([await logOf('logged'), await cordoned()], [WORKERS, '']);
      assert.equal(await kubectl('get pods -n default -o name'), '');
    });

    test("an action that breaks its node's network reaches one node", async () => {
      const unit =
        '[Service]\nExecStart=/usr/sbin/iptables -P FORWARD DROP\n[Install]\nWantedBy=multi-user.target';
      for (const worker of rolled.workers.values())
        await worker.good('cat >/etc/systemd/system/firewall.service', unit);
      await writeAction(
        'breaking',
        'ssh $ZONEWRIGHT_NODE_ADDRESS sudo systemctl enable firewall; ./patch-and-reboot.sh',
      );
      await underRequests(async () => {
        assert.match(
          await run(`${ROLL} --run ./breaking --expect reboot --timeout 75s`, 1),
          /the probe pod on w1 cannot reach a pod on w\d/,
        );
        assert.deepEqual([await logOf('breaking'), await cordoned()], [['w1'], 'w1']);
        await rolled.workers.get('w1').good('systemctl disable firewall; iptables -P FORWARD ACCEPT');
        await run(`${ROLL} --abort`);
      });
      assert.equal(await cordoned(), '');
    });

    test('nodes are replaced, and one never returns', async () => {
      await kubectl('delete -n shop statefulset,pvc,pv --all');
      await writeAction('terminate', 'while [ ! -e $ZONEWRIGHT_NODE_NAME.gone ]; do sleep 0.5; done');
      const command = `${ROLL} w1 w2 --run ./terminate --expect replace --timeout 75s`;
      const terminate = async (name) => {
        await until(
          `the action for ${name}`,
          300,
          async () => (await rolled.asUser(`grep ${name} terminate.log`).ended).code === 0,
          1_000,
        );
        await rolled.workers.get(name).destroy();
        await kubectl(`delete node ${name}`);
        await run(`touch ${name}.gone`);
      };
      const cloud = () =>
        terminate('w1')
          .then(() => rolled.addWorker('w4', 15))
          .then(() => terminate('w2'));
      await underRequests(async () => {
        const [output] = await Promise.all([run(command, 1), cloud()]);
        assert.match(output, /w2 to come back.*no new machine has joined/);
        assert.match(await run(`${command.replace('75s', '5s')} --answer skip`, 1), /ended without w2/);
        await run(`${ROLL} --abort`);
      }, false);
      assert.deepEqual([await logOf('terminate'), await cordoned()], [['w1', 'w2'], '']);
      assert.equal(
        await kubectl('get -n kube-system --ignore-not-found configmap,lease zonewright-node-roll'),
        '',
      );
    });
  },
);
