/**
 * Runs Kubernetes' end-to-end suite against a zone with the version that `init` writes. It runs on the border, with a `.test`
 * name for every registry, so its traffic stays in the sandbox.
 *
 * A file fails if a test fails or skips itself, or if the number of selected tests changes. The logs are streamed to
 * `test-results/conformance*.log`. To repeat some tests, match their names with a regular expression:
 *
 *     ZONEWRIGHT_SPECS='should provide DNS' npm run gate -- conformance.test
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { obtainToolByName } from '../../toolchain/index.ts';
import { E2E_REGISTRY } from '../../toolchain/development/kubernetes-e2e.ts';
import { skipWithout } from '../optional-tools.ts';
import { artifactPath } from '../runner/artifacts.ts';
import { isExhaustive, seed } from '../sampling.ts';
import { adminKubeconfig, inside, kubectl, nsenterCommand, type Machine } from '../system/machines.ts';
import { importImageArchive, pipeFileInto } from './container-images.ts';
import { summarizeReport } from './ginkgo-report.ts';
import { StoryZone } from './stories.ts';

export const skip = await skipWithout('kubernetes-e2e', 'kubernetes-e2e-images');

const FOLDER = '/root/kubernetes-e2e';
const REGISTRIES = [
  'buildImage',
  'cloudProviderGcp',
  'dockerLibrary',
  'gc',
  'gcEtcd',
  'invalid',
  'private',
  'promoterE2e',
  'sigStorage',
];
/** Keeps the caller's variables, such as proxies, from the suite. */
const ENV = [
  'env',
  '-i',
  `--chdir=${FOLDER}`,
  `HOME=${FOLDER}`,
  'PATH=/usr/local/bin:/usr/bin:/bin',
  `KUBE_TEST_REPO_LIST=${FOLDER}/registries.yaml`,
];
/** Ginkgo must write its report before the runner stops the file, and within the hour of the admin certificate. */
const TIMEOUT = isExhaustive ? '55m' : '30m';

/** Puts the suite on the border, and its images on the worker nodes. @returns the border */
export async function installSuite(): Promise<Machine> {
  const zone = new StoryZone('conformance');
  await zone.open();
  const border = await zone.machine('border-0');
  const built = dirname(await obtainToolByName('kubernetes-e2e'));
  await inside(border, 'sh', '-c', `rm -rf ${FOLDER} && mkdir ${FOLDER}`);
  for (const program of ['e2e.test', 'ginkgo'])
    await pipeFileInto(
      border,
      join(built, program),
      'sh',
      '-c',
      'cat >"$0" && chmod +x "$0"',
      join(FOLDER, program),
    );
  const registries = REGISTRIES.map((name) => `${name}Registry: ${E2E_REGISTRY}`).join('\n');
  await inside(border, 'sh', '-c', `echo "$0" >${FOLDER}/registries.yaml`, registries);
  await importImageArchive(zone.name, await obtainToolByName('kubernetes-e2e-images'));
  return border;
}

export async function removeSuite(border: Machine | undefined): Promise<void> {
  if (border === undefined) return;
  await inside(border, 'rm', '-rf', FOLDER);
  // The suite does not wait until its namespaces are gone.
  await kubectl(border, 'delete', 'namespaces', '--selector=e2e-run', '--ignore-not-found', '--timeout=5m');
}

/** The full names of the specs that match, in alphabetical order. */
export async function listSpecs(border: Machine, pattern: RegExp): Promise<string[]> {
  const text = await inside(border, ...ENV, './e2e.test', '--list-tests');
  return Array.from(text.matchAll(/^ +\S+:\d+: (.+)$/gm), ([, name = '']) => name).filter((name) =>
    pattern.test(name),
  );
}

/** The specs that match the regular expression in ZONEWRIGHT_SPECS, if it is set. */
export function requestedSpecs(specs: readonly string[]): string[] | undefined {
  const pattern = process.env['ZONEWRIGHT_SPECS'];
  return pattern ? specs.filter((name) => new RegExp(pattern).test(name)) : undefined;
}

interface Run {
  readonly specs: readonly string[];
  readonly processes: number;
  /** A file name in `test-results/`. */
  readonly log: string;
}

/** Runs the specs without retries, and fails unless each of them passes. */
export async function assertSpecsPass(t: TestContext, border: Machine, run: Run): Promise<void> {
  // Without a focus, Ginkgo would run thousands of specs.
  assert.ok(run.specs.length > 0, 'no spec is selected');
  const code = await runGinkgo(border, run);
  const ending = `Ginkgo exited with ${code}; see test-results/${run.log}`;
  const text = await inside(border, 'cat', `${FOLDER}/report.json`).catch(() => '[]');
  const [report = assert.fail(`there is no report: ${ending}`)] = JSON.parse(text);
  const { counts, problems } = summarizeReport(report, run.specs);
  t.diagnostic(counts);
  assert.ok(code === 0 && problems.length === 0, [counts, ending, ...problems].join('\n'));
}

async function runGinkgo(border: Machine, { specs, processes, log }: Run): Promise<number | null> {
  const command = [
    './ginkgo',
    '-v',
    '--no-color',
    '--silence-skips',
    '--json-report=report.json',
    `--procs=${Math.min(processes, specs.length)}`,
    `--seed=${seed}`,
    `--timeout=${TIMEOUT}`,
    ...specs.map((name) => `--focus=${name.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')}$`),
    './e2e.test',
    '--',
    '--provider=skeleton',
    `--kubeconfig=${await adminKubeconfig(border)}`,
    '--node-schedulable-timeout=3m',
    '--system-pods-startup-timeout=3m',
  ];
  const output = openSync(artifactPath(log), 'w');
  const ginkgo = spawn(...nsenterCommand(border, ...ENV, ...command), { stdio: ['ignore', output, output] });
  closeSync(output);
  const [code] = await once(ginkgo, 'exit');
  return code;
}
