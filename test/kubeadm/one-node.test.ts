/**
 * Follows docs/start/existing-cluster.md on a real kubeadm cluster with one control-plane node, and restores it on that
 * node and on blank machines. A client outside the cluster judges.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { AS_ROOT } from '../as-root.ts';
import { inOwnNetwork } from '../ingress/own-network.ts';
import { eventually, until } from '../waiting.ts';
import { KUBEADM_TOOLS, KubeadmCluster } from './cluster.ts';
import { commandsOfGuide, endOf, followNextSteps, RESTORE, signalRestore, startUntil } from './restores.ts';

const ENCRYPTION = '/etc/kubernetes/pki/encryption.yaml';
const API_SERVER = '/etc/kubernetes/manifests/kube-apiserver.yaml';
const withYes = (line) => line.replace(/zonewright etcd restore .*/, '$& --yes');

inOwnNetwork(
  'a backup brings back a kubeadm cluster with one control-plane node',
  { file: import.meta.filename, count: 10, seconds: 2_400, tools: KUBEADM_TOOLS, ...AS_ROOT },
  () => {
    const cluster = new KubeadmCluster();
    const { kubectl } = cluster;
    let cp, worker, settings, saved;

    const readSettings = async () => [
      await kubectl('-n kube-system get configmap kubelet-config coredns -o jsonpath={.items[*].data}'),
      await kubectl("-n kube-system get configmap kube-proxy -o jsonpath='{.data.config\\.conf}'"),
      await kubectl('-n kube-system get deployment coredns -o jsonpath={.spec}'),
      await kubectl('-n shop get secret db -o jsonpath={.data}'),
      await cluster.admin.good(
        "grep maxPods /var/lib/kubelet/config.yaml; pgrep -a kube-apiserver | grep -o 'event-ttl=\\w*'",
      ),
    ];

    /** Only kubelets and kube-proxies that follow the API's changes can serve a new site. */
    async function assertServesNewSite(name) {
      await cluster.deploySite(name);
      await cluster.untilAnswers(name, worker);
    }

    before(async () => {
      await cluster.open();
      [cp, worker] = await Promise.all([cluster.boot('cp1', 10), cluster.boot('worker1', 11)]);
      await cluster.init(cp);
      await cluster.join(worker);
      // What users change after `kubeadm init`, without telling kubeadm.
      const providers = [
        { aescbc: { keys: [{ name: 'one', secret: `${'a'.repeat(43)}=` }] } },
        { identity: {} },
      ];
      const encryption = {
        apiVersion: 'apiserver.config.k8s.io/v1',
        kind: 'EncryptionConfiguration',
        resources: [{ resources: ['secrets'], providers }],
      };
      await cp.good(
        `
        kubectl -n kube-system get configmap kube-proxy -o yaml | sed 's/strictARP: false/strictARP: true/' | kubectl replace -f -
        kubectl -n kube-system get configmap kubelet-config -o yaml | sed 's/^    logging:/    maxPods: 200\\n&/' | kubectl replace -f -
        echo 'maxPods: 200' >> /var/lib/kubelet/config.yaml
        kubectl -n kube-system set resources deployment coredns --limits=memory=500Mi
        cat > ${ENCRYPTION}
        sed 's#^    - kube-apiserver#&\\n    - --event-ttl=2h\\n    - --encryption-provider-config=${ENCRYPTION}#' ${API_SERVER} > edited
        mv edited ${API_SERVER}; pkill -9 kube-apiserver`,
        JSON.stringify(encryption),
      );
      await until('the API server has its new flags', 180, async () =>
        (await kubectl('-n kube-system get pod kube-apiserver-cp1 -o yaml')).includes('event-ttl'),
      );
      await assertServesNewSite('shop');
      await kubectl('-n shop create secret generic db --from-literal=password=correct-horse');
      settings = await readSettings();
    });
    after(() => cluster.close());

    test('the guide backs the cluster up, and restores a namespace', async () => {
      for (const line of commandsOfGuide('The first backup')) await cp.good(line);
      await cp.good(`zonewright etcd attach prod --encryption-config ${ENCRYPTION}`);
      const [, printCronJob] = commandsOfGuide('With a CronJob');
      await cp.good(`${printCronJob}; kubectl apply --dry-run=server -f cron-job.yaml`);
      await cluster.deleteSite('shop', worker);
      for (const line of commandsOfGuide('Restore a namespace')) await cp.good(withYes(line));
      await cluster.untilAnswers('shop', worker);
      const [serve, schedule] = commandsOfGuide('With `serve`');
      const serving = cp.start(serve);
      await until('serve takes the schedule', 90, () => cp.good(schedule));
      await cp.good("pkill --full '[m]ain.ts serve'");
      await serving.ended;
      saved = await cp.good('tar --create backup.key pki.tar | base64');
    });

    test('a plan changes nothing, and what cannot work is refused', async () => {
      const state = () => cp.good('ls /var/lib/etcd /etc/kubernetes/manifests; pgrep -x etcd');
      const before = await state();
      assert.match(
        await cp.good(`${RESTORE} --plan`),
        /Restore the whole cluster prod from .*\n[^]*Lost: every change since/,
      );
      const refused = async (machine, command, code, message) =>
        assert.match(await endOf(machine.start(command), code), message);
      await refused(cp, RESTORE.replace(' --yes', ''), 2, /without a terminal/);
      await refused(cp, `${RESTORE} --without cp9`, 2, /Invalid --without "cp9"/);
      await refused(cp, `${RESTORE} --undo`, 3, /no restore of prod to undo/);
      await refused(worker, RESTORE, 3, /no kube-apiserver/);
      const hiding = (files, command) => `unshare --mount sh -ec '${files}; ${command}'`;
      await refused(
        cp,
        hiding('mount --bind /dev/null /etc/kubernetes/manifests/etcd.yaml', RESTORE),
        3,
        /etcd is external[^]*etcd download/,
      );
      await refused(
        cp,
        hiding('mount -t tmpfs none /var/lib; mkdir -p /var/lib/rancher/k3s', RESTORE),
        3,
        /k3s[^]*etcd download/,
      );
      await refused(
        cp,
        hiding('cd /etc/kubernetes/pki; mount --bind etcd/ca.crt ca.crt', RESTORE),
        3,
        /another cluster/,
      );
      const withCopy =
        'cp -r /etc/kubernetes/manifests copy; cp copy/etcd.yaml copy/etcd.yaml.bak; mount --bind copy /etc/kubernetes/manifests';
      await refused(cp, hiding(withCopy, RESTORE), 3, /several manifests .*etcd\.yaml\.bak/);
      assert.equal(await state(), before);
    });

    test('an abort brings the previous data back, and the nodes follow it', async () => {
      await assertServesNewSite('later');
      // Hardened clusters give etcd's data to a user of its own.
      await cp.good('chown -R 990:990 /var/lib/etcd');
      const restore = await startUntil(cp, RESTORE, /waiting for a new pod/);
      await cluster.untilAnswers('later', worker, false);
      // The check may have been faster than the worker's kube-proxy.
      await signalRestore(cp, 'INT');
      const { code, output } = await restore.ended;
      assert.match(code === 0 ? await cp.good(`${RESTORE} --undo`) : output, /has its previous data again/);
      await cluster.untilAnswers('later', worker);
      await assertServesNewSite('newer');
      assert.equal(await cp.good('stat --format=%u /var/lib/etcd/member/snap/db'), '990');
    });

    test('the same command continues after a kill or a power cut at each step', async () => {
      const late = await cluster.boot('worker2', 12);
      await cluster.join(late);
      await cluster.deleteSite('shop', worker);
      const steps = [
        'proving',
        'preparing',
        'stopping the API',
        'stopping etcd',
        'replacing the data',
        'starting the control plane',
        'waiting for the API',
        'waiting for the controllers',
        'waiting for a new pod',
      ];
      for (const step of steps) {
        // A step can be over before the kill, and is then not repeated.
        const line = new RegExp(`^(${steps.slice(steps.indexOf(step)).join('|')})`, 'm');
        const restore = await startUntil(cp, RESTORE, line);
        await signalRestore(cp, 'KILL');
        assert.notEqual((await restore.ended).code, 0);
        if (!/stopping etcd|waiting for the API/.test(step)) continue;
        await cp.cutPower();
        await cp.boot();
      }
      const [line] = commandsOfGuide('Restore the whole cluster');
      const output = await cp.good(withYes(line));
      assert.match(output, /Nodes that have joined since, and are not in the backup: worker2/);
      await followNextSteps(output, [cp, worker, late]);
      await cluster.untilAnswers('shop', worker);
      await cluster.untilAnswers('shop', late);
      await cluster.untilAnswers('later', worker, false);
      assert.deepEqual(await readSettings(), settings);
      assert.doesNotMatch(
        await kubectl('-n kube-system get deployments,services,configmaps'),
        /restore-check/,
      );
      const [, kept] = /Kept until you delete it: (\S+)/.exec(output);
      assert.match(
        await cp.good(`zonewright etcd open ${kept}/member/snap/db --json`),
        /"namespace": "newer"/,
      );
      await late.destroy();
      await kubectl('delete node worker2');
    });

    test('an abort starts no empty etcd on a node that had no data', async () => {
      await cp.good('systemctl stop kubelet; pkill -9 -x etcd; mv /var/lib/etcd/member lost');
      const restore = await startUntil(cp, RESTORE, /stopping the API/);
      await signalRestore(cp, 'INT');
      assert.match(await endOf(restore, 1), /its control plane stays stopped/);
      assert.equal(
        await cp.good(
          'find /etc/kubernetes/manifests /var/lib/etcd -maxdepth 1 -name "*.yaml" -o -name member',
        ),
        '',
      );
    });

    test('a failed last check keeps the restored data, and the same command checks again', async () => {
      const rule = 'OUTPUT --protocol tcp --dport 18080 --jump REJECT';
      await cp.good(`iptables --insert ${rule}`);
      assert.match(await endOf(cp.start(RESTORE), 1), /does not answer on this node[^]*--undo/);
      await kubectl('get namespace shop');
      await cp.good(`iptables --delete ${rule}`);
      assert.doesNotMatch(await endOf(cp.start(RESTORE), 0), /stopping/);
      assert.match(await endOf(cp.start(`${RESTORE} --undo`), 3), /previous" has no data/);
    });

    const [list, open, putBackKeys, restoreOnBlank, attach] = commandsOfGuide('On a blank machine');

    async function bootBlank(name, number) {
      const machine = await cluster.boot(name, number);
      await machine.good('base64 --decode | tar --extract', saved);
      return machine;
    }

    test('a blank machine is refused without the CAs, and while the old node answers', async () => {
      const blank = await bootBlank('cp2', 13);
      assert.match(
        await endOf(blank.start(withYes(restoreOnBlank)), 3),
        /lacks .*pki\/ca\.key.*encryption\.yaml/,
      );
      await blank.good(putBackKeys);
      assert.match(await endOf(blank.start(withYes(restoreOnBlank)), 3), /cp1: it still answers/);
      await cp.destroy();
      cluster.admin = cp = blank;
    });

    test('an abort leaves a blank machine as it was', async () => {
      const files = () =>
        cp.good('find /etc/kubernetes -type f ! -path "*zonewright*" | sort | xargs sha256sum');
      const before = await files();
      const restore = await startUntil(cp, withYes(restoreOnBlank), /waiting for the API/);
      await signalRestore(cp, 'INT');
      assert.match(await endOf(restore, 1), /machine is blank again/);
      assert.equal(await files(), before);
    });

    test('a blank machine at a new address gets the cluster with its settings', async () => {
      assert.match(await cp.good(list), /proven/);
      assert.match(await cp.good(open), /shop/);
      const killed = await startUntil(cp, withYes(restoreOnBlank), /writing the certificates/);
      await signalRestore(cp, 'KILL');
      await killed.ended;
      await followNextSteps(await cp.good(withYes(restoreOnBlank)), [cp, worker]);
      await assertServesNewSite('moved');
      await cluster.untilAnswers('shop', worker);
      assert.deepEqual(await readSettings(), settings);
      assert.match(
        await kubectl('get nodes --no-headers'),
        /^cp2 +Ready +control-plane.*\nworker1 +Ready.*$/,
      );
      const joining = await cluster.boot('worker3', 14);
      await cluster.join(joining);
      await cluster.untilAnswers('shop', joining);
      await joining.destroy();
      // Otherwise the backup has it as ready, and the next restore's scheduler gives it pods.
      await kubectl('delete node worker3');
      await cp.good(attach);
      await cp.good('zonewright etcd backup prod');
      const { problems } = JSON.parse(await cp.good('zonewright etcd backups prod --json'));
      assert.deepEqual(
        problems.map(({ kind }) => kind),
        ['restore'],
      );
      await cp.good(/zonewright etcd acknowledge [^"]* --restored/.exec(problems[0].text)[0]);
    });

    test('a blank machine at the old address needs no command on another machine', async () => {
      await cp.destroy();
      cluster.admin = cp = await bootBlank('cp2', 13);
      await cp.good(putBackKeys);
      assert.doesNotMatch(await cp.good(withYes(restoreOnBlank)), /Run on/);
      await assertServesNewSite('again');
      await eventually(async () => assert.deepEqual(await readSettings(), settings));
    });
  },
);
