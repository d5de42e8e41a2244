/** Rolls services in a zone without machines, in a separate network namespace, and sends the measurements to the parent. */
import { READY_MS } from '../../sandbox/hollow-zone/applications.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { ServiceHarness } from '../../test/services/harness.ts';
import { measureRegistrations } from '../registrations.ts';
import { readOperationFigures, stage } from '../history.ts';
import { DEPLOYMENT, KubernetesUpdates, ROLLOUT } from '../kubernetes-updates.ts';
import { Measurements } from '../measurement.ts';
import { POD_RANGES } from '../own-network.ts';
import { sum } from '../processes.ts';
import { addOperation, ROLL_STAGES } from '../stages.ts';
import { startCountingCost } from './hollow-roll-cost.ts';
import { RATE, type HollowRolls } from './hollow-roll.ts';
import { HollowService } from '../../test/services/hollow-service.ts';

const NAMES = { Deployment: 'rolling update of a Deployment', Rollout: 'blueGreen of Argo Rollouts' };
/** Target for a roll's overhead in seconds (time until the new version has all traffic, minus waiting for readiness), by number of instances. */
const TARGETS: Readonly<Record<number, number>> = { 5: 1, 20: 1 };
/** Target for a roll's duration as a multiple of the Deployment's, by number of instances. */
const RATIO_TARGETS: Readonly<Record<number, number>> = { 500: 1.2 };

const { sizes, repeat, withArgo } = JSON.parse(process.argv[2] ?? '') as HollowRolls;
const figures = new Measurements();
const lab = await ServiceHarness.open(await HollowZone.make({ podRanges: POD_RANGES }));
try {
  const kinds = withArgo ? [DEPLOYMENT, ROLLOUT] : [DEPLOYMENT];
  const updates = await KubernetesUpdates.start(lab.zone, kinds);
  for (const size of sizes) {
    for (const kind of kinds) await updates.begin(kind, size);
    const service = new HollowService(lab, `web-${size}`, size);
    await service.deploy('0');
    for (let round = 1; round <= repeat; round++) {
      const group = `n = ${size}`;
      const baselines = new Map<string, number>();
      for (const kind of kinds) {
        const name = NAMES[kind.kind as keyof typeof NAMES];
        const { seconds, goneSeconds, failed } = await withCost(updates, `${group}, ${kind.kind}`, () =>
          updates.update(kind, size, round, RATE),
        );
        figures.add(name, seconds, { unit: 's', group });
        figures.add(`${name}: failed requests`, failed, { unit: 'calls', group });
        figures.add(`${name}: old pods gone`, goneSeconds, { unit: 's', group });
        baselines.set(name, seconds);
      }
      const seconds = await withCost(updates, `${group}, zonewright`, () =>
        measure(updates, service, size, String(round)),
      );
      const target = RATIO_TARGETS[size];
      figures.add('ratio to the Deployment', seconds / (baselines.get(NAMES.Deployment) ?? NaN), {
        unit: 'times',
        group,
        ...(target === undefined ? {} : { target }),
      });
      process.send?.(`${size} instances: ${round} of ${repeat}`);
    }
  }
  const seconds = await measureRegistrations(lab.zone.access.discovery, 200);
  const group = '200 sequential registrations';
  for (const one of seconds) figures.add('until routed', one, { unit: 's', group });
  figures.add('until routed, 99th percentile', seconds[197] ?? NaN, { unit: 's', group, target: 1 });
} finally {
  await lab.close();
}
process.send?.(figures.all(), () => process.exit(0));

/** Runs a rollout in a settled zone, and records its CPU time and its requests for pods. */
async function withCost<T>(updates: KubernetesUpdates, group: string, rollout: () => Promise<T>): Promise<T> {
  await updates.settle();
  const readCost = await startCountingCost(lab.zone.access.kubernetes);
  const result = await rollout();
  const { cpuSeconds, podWrites, podLists } = await readCost();
  for (const [label, seconds] of Object.entries(cpuSeconds))
    figures.add(`CPU time: ${label}`, seconds, { unit: 's', group });
  figures.add('writes to pods', podWrites, { unit: 'calls', group });
  figures.add('lists of pods', podLists, { unit: 'calls', group });
  return result;
}

/** Rolls the service under load. Returns the seconds until the new version had all traffic. */
async function measure(
  updates: KubernetesUpdates,
  service: HollowService,
  size: number,
  tag: string,
): Promise<number> {
  const group = `n = ${size}`;
  const load = service.load(RATE);
  const began = performance.now();
  const handle = await service.deploy(tag);
  await updates.untilPodsAreGone();
  figures.add('old pods gone', (performance.now() - began) / 1_000, { unit: 's', group });
  const { failed, sent } = await load.stop();
  const operation = await readOperationFigures(lab.client, handle.workflowId);
  const seconds = operation.activities.find(({ type }) => type === 'service.shift')?.to ?? NaN;
  figures.add('all traffic moved', seconds, { unit: 's', group });
  const batches = operation.activities.filter(({ type }) => type === 'service.grow').length;
  addOperation(figures, group, operation, ROLL_STAGES, NAMES.Deployment);
  const inStages = sum(ROLL_STAGES.map(([, matches]) => stage(operation, matches) ?? 0));
  figures.add('planning, preparing and committing', operation.seconds - inStages, { unit: 's', group });
  const target = TARGETS[size];
  figures.add('overhead beyond readiness', seconds - (batches * READY_MS) / 1_000, {
    unit: 's',
    group,
    ...(target === undefined ? {} : { target }),
  });
  figures.add('requests', sent, { unit: 'calls', group });
  figures.add('failed requests', failed, { unit: 'calls', group, target: 0 });
  return seconds;
}
