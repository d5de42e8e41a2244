/** Releases applications in a zone without machines, and sends the measurements to the parent. */
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { published, TestApplication } from '../../test/services/applications.ts';
import { ServiceHarness } from '../../test/services/harness.ts';
import { HollowService, untilSoaking } from '../../test/services/hollow-service.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { runCommand } from '../../toolchain/run.ts';
import { readOperationFigures } from '../history.ts';
import { DEPLOYMENT, KubernetesUpdates, template } from '../kubernetes-updates.ts';
import { Measurements } from '../measurement.ts';
import { POD_RANGES } from '../own-network.ts';
import { secondsUntilBack } from '../way-back.ts';
import { RATE } from './hollow-roll.ts';

const [LARGE, SMALL] = [500, 5];
const { repeat } = JSON.parse(process.argv[2] ?? '') as { readonly repeat: number };

function manifests(name: string, replicas: number, tag: string): object[] {
  const [metadata, selector] = [{ name }, { app: name }];
  const spec = {
    replicas,
    selector: { matchLabels: selector },
    ...template(name, tag),
    ...DEPLOYMENT.strategy(name),
  };
  return [
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { selector, ports: [{ port: 80, targetPort: 8080 }] },
    },
  ];
}

const figures = new Measurements();
const lab = await ServiceHarness.open(await HollowZone.make({ podRanges: POD_RANGES }));
const updates = await KubernetesUpdates.start(lab.zone, [DEPLOYMENT]);
const app = new TestApplication(lab, 'default');
const settingsOf = (name: string, soakSeconds = 0): object => ({
  more: published(name),
  only: [name],
  options: { soakSeconds, giveUpSeconds: 600 },
});
try {
  await measureWayBack();
  await updates.begin(DEPLOYMENT, LARGE);
  await app.apply(manifests('large', LARGE, '0'), settingsOf('large'));
  for (let round = 1; round <= repeat; round++) await measureRelease(round);
} finally {
  await lab.close();
}
process.send?.(figures.all(), () => process.exit(0));

async function measureRelease(round: number): Promise<void> {
  const group = `n = ${LARGE}`;
  await updates.settle();
  const plain = await updates.update(DEPLOYMENT, LARGE, round, RATE);
  figures.add('rolling update of a Deployment', plain.seconds, { unit: 's', group });
  figures.add('rolling update of a Deployment: failed requests', plain.failed, { unit: 'calls', group });
  figures.add('rolling update of a Deployment: old pods gone', plain.goneSeconds, { unit: 's', group });
  await updates.settle();
  const [load, began] = [app.load('large', RATE), performance.now()];
  const handle = await app.start(manifests('large', LARGE, String(round)), settingsOf('large'));
  const planSeconds = (performance.now() - began) / 1_000;
  await handle.result();
  await updates.untilPodsAreGone();
  figures.add('old pods gone', (performance.now() - began) / 1_000, { unit: 's', group });
  figures.add('failed requests', (await load.stop()).failed, { unit: 'calls', group, target: 0 });
  const { activities } = await readOperationFigures(lab.client, handle.workflowId);
  const endOf = (name: string): number =>
    planSeconds + (activities.find(({ type }) => type === name)?.to ?? NaN);
  figures.add('all traffic moved', endOf('application.shift'), { unit: 's', group });
  figures.add('new pods ready', endOf('application.ready'), { unit: 's', group });
  figures.add('ratio to the Deployment', endOf('application.shift') / plain.seconds, {
    unit: 'times',
    group,
    target: 1.2,
  });
  process.send?.(`${LARGE} pods: ${round} of ${repeat}`);
}

async function measureWayBack(): Promise<void> {
  await updates.begin(DEPLOYMENT, SMALL);
  await Promise.all([
    app.apply(manifests('small', SMALL, 'slow-start'), settingsOf('small')),
    updateDeployment('slow-start'),
  ]);
  await updateDeployment('2');
  const [kubectl, undo] = [
    await obtainToolByName('kubectl'),
    [`--kubeconfig=${lab.zone.kubeconfig}`, 'rollout', 'undo', `deployment/deployment-${SMALL}`],
  ];
  figures.add(
    'kubectl rollout undo',
    await secondsUntilBack(await updates.url(DEPLOYMENT, SMALL), () => runCommand(kubectl, undo)),
    { unit: 's' },
  );
  for (let round = 0; round < 3; round++) {
    const handle = await app.start(manifests('small', SMALL, '2'), settingsOf('small', 300));
    await untilSoaking(handle);
    const abort = (): Promise<unknown> =>
      handle.executeUpdate('abort', { args: [{ actor: 'alice', reason: 'benchmark' }] });
    figures.add('abort during the soak', await secondsUntilBack(new HollowService(lab, 'small').url, abort), {
      unit: 's',
      target: 1,
    });
    await handle.result().catch(() => undefined);
  }
}

async function updateDeployment(tag: string): Promise<void> {
  await updates.setVersion(DEPLOYMENT, SMALL, tag);
  await updates.untilDone(DEPLOYMENT, SMALL);
}
