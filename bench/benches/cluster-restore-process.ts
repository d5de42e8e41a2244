/** Runs inside the network namespace of the benchmark `cluster-restore`. */
import { KubeadmCluster } from '../../test/kubeadm/cluster.ts';
import { commandsOfGuide, endOf, RESTORE, startUntil } from '../../test/kubeadm/restores.ts';
import { untilValue } from '../../test/waiting.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { Measurements } from '../measurement.ts';

const { repeat } = JSON.parse(process.argv[2] ?? '{}') as { repeat: number };
const figures = new Measurements();
const cluster = await new KubeadmCluster().open();

/** The steps of Kubernetes' manual. The snapshot is on the node already, and the script does not wait for the API server's grace period. */
const script = (etcdutl: string, address: string): string => `
  mkdir -p stopped; mv /etc/kubernetes/manifests/*.yaml stopped
  while pgrep -x etcd; do sleep 0.2; done; pkill -9 kube-apiserver || true
  while pgrep '^kube-(api|sched|contr)'; do sleep 0.2; done
  mv /var/lib/etcd /var/lib/etcd.$(date +%s)
  ${etcdutl} snapshot restore snapshot.db --data-dir /var/lib/etcd --name cp1 --initial-cluster cp1=https://${address}:2380 \\
    --initial-advertise-peer-urls https://${address}:2380 --bump-revision $(date +%s%6N) --mark-compacted
  mv stopped/*.yaml /etc/kubernetes/manifests`;

const secondsSince = (began: number): number => (performance.now() - began) / 1_000;

try {
  const [cp, worker] = await Promise.all([cluster.boot('cp1', 10), cluster.boot('worker1', 11)]);
  await cluster.init(cp);
  await cluster.join(worker);
  await cluster.deploySite('shop');
  await cluster.untilAnswers('shop', worker);
  for (const line of commandsOfGuide('The first backup')) await cp.good(line);
  await cp.good('zonewright etcd download prod latest snapshot.db');
  const etcdutl = await obtainToolByName('etcdutl');
  for (let round = 1; round <= repeat; round++) {
    await cluster.deleteSite('shop', worker);
    let began = performance.now();
    await cp.good(script(etcdutl, cp.address));
    await cluster.untilAnswers('shop', worker);
    const ofScript = secondsSince(began);
    figures.add('script', ofScript, { unit: 's' });

    await cluster.deleteSite('shop', worker);
    began = performance.now();
    const restore = await startUntil(cp, RESTORE, /^proving/m);
    const proofBegan = performance.now();
    await untilValue(() => restore.output.includes('Restore the whole cluster'));
    const proof = secondsSince(proofBegan);
    const whole = endOf(restore, 0).then(() => secondsSince(began));
    await cluster.untilAnswers('shop', worker);
    const own = secondsSince(began);
    figures.add('zonewright', own, { unit: 's' });
    figures.add('proof', proof, { unit: 's' });
    figures.add('whole command', await whole, { unit: 's' });
    figures.add('ratio', (own - proof) / ofScript, { unit: 'times', target: 1.2 });
    process.send?.(`${round} of ${repeat}`);
  }
} finally {
  await cluster.close();
}
process.send?.(figures.all(), () => process.exit(0));
