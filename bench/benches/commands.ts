import { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { setUpTemporalNamespace } from '../../clients/setup/temporal.ts';
import { useTemporal } from '../../test/clients/cli/cli.ts';
import { installPackage } from '../../test/project/installed-package.ts';
import { obtainCheckout } from '../../test/system/old-checkout.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { workflowBundle } from '../../workers/bundle.ts';
import {
  pinnedDeploymentOptions,
  registerTemporalWorkerVersion,
  workflowBundleVersion,
} from '../../workers/version.ts';
import type { Bench } from '../bench.ts';
import { Measurements, type Measurement } from '../measurement.ts';

const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  'op list': ['op', 'list'],
  validate: ['validate', 'examples/zone.yaml', 'examples/services.yml'],
};
const RUNS_PER_REPETITION = 3;

export const commands: Bench = {
  name: 'commands',
  what: 'Two short commands of the installed package, compared with release 0.5.0',
  async run({ repeat }) {
    const home = mkdtempSync(join(tmpdir(), 'zonewright-commands-'));
    const executable = { type: 'existing-path', path: await obtainToolByName('temporal') } as const;
    const temporal = await TestWorkflowEnvironment.createLocal({ server: { executable } });
    try {
      await setUpTemporalNamespace(temporal.client);
      return await withWorker(temporal, () => measure(home, temporal.address, repeat * RUNS_PER_REPETITION));
    } finally {
      await temporal.teardown();
      rmSync(home, { recursive: true });
    }
  },
};

/** A user's Temporal has a worker. Without any worker version, `op list` waits a moment and asks again. */
async function withWorker<T>(temporal: TestWorkflowEnvironment, body: () => Promise<T>): Promise<T> {
  const bundle = await workflowBundle();
  const version = workflowBundleVersion(bundle);
  const worker = await Worker.create({
    connection: temporal.nativeConnection,
    taskQueue: TASK_QUEUES.workflows,
    workflowBundle: bundle,
    workerDeploymentOptions: pinnedDeploymentOptions(version),
  });
  return worker.runUntil(() => registerTemporalWorkerVersion(temporal.client, version).then(body));
}

async function measure(home: string, address: string, runs: number): Promise<readonly Measurement[]> {
  const current = installPackage(join(home, 'current'));
  const oldCheckout = await obtainCheckout('0.5.0');
  const previous = installPackage(join(home, 'previous'), oldCheckout);
  const env = { PATH: process.env['PATH'] ?? '', HOME: home, ZONEWRIGHT_HOME: join(home, 'config') };
  useTemporal(env, address);
  const secondsOf = async (program: string, args: readonly string[]): Promise<number> => {
    const began = performance.now();
    // Both versions read the older examples, because 0.5.0 does not know every key of today's.
    await promisify(execFile)(program, args, { cwd: oldCheckout, env });
    return (performance.now() - began) / 1_000;
  };
  const figures = new Measurements();
  for (const [group, args] of Object.entries(COMMANDS)) {
    for (const program of [current, previous]) await secondsOf(program, args);
    for (let run = 0; run < runs; run++) {
      const seconds = await secondsOf(current, args);
      const baseline = await secondsOf(previous, args);
      figures.add('time', seconds, { unit: 's', group });
      figures.add('release 0.5.0', baseline, { unit: 's', group });
      figures.add('ratio', seconds / baseline, { unit: 'times', group, target: 0.5 });
    }
  }
  for (let run = 0; run < runs; run++)
    figures.add('start of Node alone', await secondsOf(process.execPath, ['--eval', '']), { unit: 's' });
  return figures.all();
}
