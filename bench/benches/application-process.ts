/** Releases applications in a zone without machines, and sends the measurements to the parent. */
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { published, TestApplication } from '../../test/services/applications.ts';
import { ServiceHarness } from '../../test/services/harness.ts';
import { readOperationFigures } from '../history.ts';
import { DEFAULT_DEPLOYMENT, KubernetesUpdates, template, type Update } from '../kubernetes-updates.ts';
import { Measurements } from '../measurement.ts';
import { POD_RANGES } from '../own-network.ts';
import { RATE } from './hollow-roll.ts';
import { startCountingCost } from './hollow-roll-cost.ts';
import { defaultSoakSeconds } from '../../domain/plans/service/rollout-settings.ts';

const SMALL_ROUNDS = 3;
const { repeat } = JSON.parse(process.argv[2] ?? '') as { readonly repeat: number };

function manifests(name: string, replicas: number, tag: string): object[] {
  const metadata = { name };
  const selector = { app: name };
  const spec = {
    replicas,
    selector: { matchLabels: selector },
    ...template(name, tag),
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
const updates = await KubernetesUpdates.start(lab.zone, [DEFAULT_DEPLOYMENT]);
const app = new TestApplication(lab, 'default');
const settingsOf = (name: string, soakSeconds = 0): object => ({
  more: published(name),
  only: [name],
  options: { soakSeconds, giveUpSeconds: 600 },
});
try {
  await measureReleases(5, SMALL_ROUNDS, defaultSoakSeconds({}));
  await measureReleases(500, repeat, 0);
} finally {
  await lab.close();
}
process.send?.(figures.all(), () => process.exit(0));

async function measureReleases(pods: number, rounds: number, soakSeconds: number): Promise<void> {
  const name = `released-${pods}`;
  const group = `n = ${pods}`;
  await updates.begin(DEFAULT_DEPLOYMENT, pods);
  await app.apply(manifests(name, pods, '0'), settingsOf(name));
  for (let round = 1; round <= rounds; round++) {
    const plain = await measure(group, 'Deployment', () =>
      updates.update(DEFAULT_DEPLOYMENT, pods, round, RATE),
    );
    const ours = await measure(group, 'zonewright', () => release(name, pods, round, soakSeconds));
    if (soakSeconds > 0)
      figures.add('added time', ours - soakSeconds - plain, { unit: 's', group, target: 2 });
    else figures.add('ratio to the Deployment', ours / plain, { unit: 'times', group, target: 1.5 });
    process.send?.(`${pods} pods: ${round} of ${rounds}`);
  }
}

type Outcome = Pick<Update, 'seconds' | 'failed'>;

async function measure(group: string, tool: string, update: () => Promise<Outcome>): Promise<number> {
  await updates.settle();
  const readCost = await startCountingCost(lab.zone.access.kubernetes);
  const { seconds, failed } = await update();
  figures.add(`${tool}: time`, seconds, { unit: 's', group });
  figures.add(`${tool}: failed requests`, failed, { unit: 'calls', group });
  const { podWrites, cpuSeconds } = await readCost();
  figures.add(`${tool}: writes to pods`, podWrites, { unit: 'calls', group });
  for (const [label, used] of Object.entries(cpuSeconds))
    figures.add(`${tool}: CPU of ${label}`, used, { unit: 's', group });
  return seconds;
}

/** The time ends at the same point as that of a plain update: when Kubernetes reports the Deployment as rolled out. */
async function release(name: string, pods: number, round: number, soakSeconds: number): Promise<Outcome> {
  const load = app.load(name, RATE);
  const began = performance.now();
  const handle = await app.start(manifests(name, pods, String(round)), settingsOf(name, soakSeconds));
  const planSeconds = (performance.now() - began) / 1_000;
  await handle.result();
  const total = (performance.now() - began) / 1_000;
  figures.add('zonewright: until the commit', total, { unit: 's', group: `n = ${pods}` });
  await updates.untilPodsAreGone();
  const { failed } = await load.stop();
  const { activities } = await readOperationFigures(lab.client, handle.workflowId);
  const [ready, shifts, handovers] = ['ready', 'shift', 'handOver'].map((name) =>
    activities.filter(({ type }) => type === `application.${name}`),
  );
  const ends = {
    plan: 0,
    'start of the operation': ready?.[0]?.from,
    'trial until ready': ready?.[0]?.to,
    'shift of traffic': shifts?.at(-1)?.to,
    soak: handovers?.[0]?.from,
    handover: handovers?.[0]?.to,
    'other pods until ready': ready?.at(-1)?.to,
  };
  let previous = -planSeconds;
  for (const [phase, end = NaN] of Object.entries(ends)) {
    figures.add(`phase: ${phase}`, end - previous, { unit: 's', group: `n = ${pods}` });
    previous = end;
  }
  return { failed, seconds: planSeconds + previous };
}
