/** Runs inside the network namespace of the benchmark `node-roll`. */
import { endOf } from '../../test/kubeadm/restores.ts';
import { RolledCluster, webManifest, type WebSettings } from '../../test/kubeadm/rolled-cluster.ts';
import { Measurements } from '../measurement.ts';

const { repeat } = JSON.parse(process.argv[2] ?? '{}') as { repeat: number };
const figures = new Measurements();

const SITES: readonly WebSettings[] = [
  { name: 'one-pod', replicas: 1, hasPreStop: false, nodePort: 30_080 },
  { name: 'one-pod-prestop', replicas: 1, hasPreStop: true, nodePort: 30_081 },
  { name: 'two-pods', replicas: 2, hasPreStop: false, nodePort: 30_082 },
  { name: 'two-pods-prestop', replicas: 2, hasPreStop: true, nodePort: 30_083 },
];

const REBOOT = `#!/bin/sh
ssh "$ZONEWRIGHT_NODE_ADDRESS" sudo systemd-run --on-active=1 --timer-property=AccuracySec=1s systemctl reboot`;

const SCRIPT = `export KUBECONFIG=prod.yaml
for node in $(kubectl get nodes -l pool=general -o name); do
  field() { kubectl get $node -o jsonpath="{$1}"; }
  kubectl drain $node --ignore-daemonsets --delete-emptydir-data
  before=$(field .status.nodeInfo.bootID)
  ZONEWRIGHT_NODE_ADDRESS=$(field '.status.addresses[0].address') ./reboot.sh
  while [ "$(field .status.nodeInfo.bootID)" = "$before" ]; do sleep 1; done
  kubectl wait --for=condition=Ready $node --timeout=5m
  kubectl uncordon $node
done`;

const OWN =
  'zonewright node roll --kubeconfig prod.yaml --selector pool=general --run ./reboot.sh --expect reboot --soak 0s --yes';

const rolled = await new RolledCluster().open(['w1', 'w2']);

/** Each roll begins with new pods, as the scheduler spreads them. */
async function measure(group: string, command: string): Promise<number> {
  await rolled.cluster.kubectl('delete -n shop deployments --all --cascade=foreground');
  await rolled.deploy(SITES.map(webManifest).join('---'));
  await rolled.cluster.admin.good('sleep 3');
  const clients = SITES.map(({ nodePort }) => rolled.sendRequests(nodePort));
  const began = performance.now();
  await endOf(rolled.asUser(command), 0);
  const seconds = (performance.now() - began) / 1_000;
  figures.add('time', seconds, { group, unit: 's' });
  for (const [at, { failed }] of (await Promise.all(clients.map((stop) => stop()))).entries())
    figures.add(`failed requests, ${SITES[at]!.name}`, failed, { group, unit: 'calls' });
  return seconds;
}

try {
  await rolled.asUser('cat >reboot.sh; chmod +x reboot.sh', REBOOT).ended;
  await measure('first run', OWN);
  for (let round = 1; round <= repeat; round++) {
    const ofScript = await measure('script', SCRIPT);
    figures.add('ratio', (await measure('zonewright', OWN)) / ofScript, { unit: 'times', target: 1.2 });
    process.send?.(`${round} of ${repeat}`);
  }
} finally {
  await rolled.cluster.close();
}
process.send?.(figures.all(), () => process.exit(0));
