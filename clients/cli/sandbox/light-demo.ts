/** The demo that needs no root: rolls, a backup and a restore in a zone whose kubelets are simulated. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stringify } from 'yaml';
import { loadContext } from '../../../connections/contexts.ts';
import { ClientError, EXIT } from '../../../connections/errors.ts';
import { findFreeLocalPort } from '../../../connections/free-port.ts';
import { blockedOperationsLink } from '../../../connections/temporal-ui.ts';
import { lightKubeconfig, readSandboxState } from '../../../sandbox/state.ts';
import { bringSandboxUp } from '../../../sandbox/up.ts';
import { isAlive } from '../../../sandbox/processes.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { runCommand } from '../../../toolchain/run.ts';
import { commandLine, formatCommandsWithComments } from '../shell/invocation.ts';
import { DEMO_LOAD, DEMO_SERVICE, indentLines, type Chapter, type DemoZone } from './demo.ts';
import type { DemoNarrator } from './narrator.ts';

const INSTANCES = 6;
const NAMESPACE = 'shop';
/** By default, a roll waits for an answer for 15 minutes, and a user may come back to the demo much later. */
const QUESTION_DEADLINE = '30d';

const rollId = (zone: string): string => `roll-${zone}-${DEMO_SERVICE}`;

export const WHAT_IS_SIMULATED = [
  '  Real: the workflows, Temporal, etcd, the Kubernetes control plane, HAProxy and an S3 server.',
  '  Simulated: the kubelets. No machine or container runs; a pod is an HTTP server that answers with its image name.',
  '  Commands that need machines or EC2, such as "node join" and "zone health", do not work here.',
].join('\n');

export const howToGetFullDemo = (): string =>
  `The full demo also bakes an image, creates a zone, and joins and removes machines. It needs root on Debian or Ubuntu:\n  sudo env "PATH=$PATH" ${commandLine(['start'])}`;

/** The end of the demo under Docker Compose, with commands for a shell outside the container. */
export function composeNextSteps(zone: string): string {
  const command = (...args: string[]): string => commandLine(args, 'docker compose exec demo zonewright');
  return [
    '',
    'One roll has finished, one backup is proven, and one roll is stuck. See it in the Temporal UI:',
    `  ${blockedOperationsLink(loadContext())}`,
    'In another terminal, in the folder of docker-compose.yml:',
    ...formatCommandsWithComments([
      [command('op', 'explain', rollId(zone)), 'ask why it is stuck'],
      [command('op', 'decide', rollId(zone), 'roll-back'), 'answer it'],
      [command('etcd', 'backups', zone), 'list the backups'],
      ['docker compose down demo', 'end the demo'],
    ]),
    'This is only the demo. With a .env file, "docker compose up" starts your control plane instead.',
  ].join('\n');
}

interface LightDemo {
  readonly narrator: DemoNarrator;
  readonly zone: DemoZone;
  readonly home: string;
  /** Whether the demo answers the stuck roll itself, because the sandbox stops afterwards. */
  readonly once: boolean;
}

export async function lightChapters(demo: LightDemo): Promise<readonly Chapter[]> {
  const { zone } = demo.zone;
  const roll = ['service', 'roll', zone, DEMO_SERVICE, '--yes', '--image'];
  const show = (line: string): Promise<void> => showKubectl(demo, line);
  return [
    {
      title: `Deploy a service with ${INSTANCES} instances`,
      args: ['service', 'apply', await writeServices(demo.home), '--zone', zone, '--soak', '0s', '--yes'],
    },
    {
      title: `1/4 Roll it under ${DEMO_LOAD}, and kill the Temporal worker half way`,
      args: [...roll, 'web:v2', '--batch', '50%', '--soak', '1s'],
      underLoad: true,
      meanwhile: (ended) => killWorkerHalfWay(demo, ended),
    },
    {
      title: '2/4 Back up etcd, and verify the backup by restoring it',
      before: async () => {
        await show(`create namespace ${NAMESPACE}`);
        await show(`-n ${NAMESPACE} create configmap prices --from-literal=tea=3.50`);
      },
      args: ['etcd', 'backup', zone],
    },
    {
      title: '3/4 Delete a namespace, and restore it from the backup',
      before: () => show(`delete namespace ${NAMESPACE}`),
      args: ['etcd', 'restore', zone, 'latest', '--namespace', NAMESPACE, '--yes'],
      after: () => show(`-n ${NAMESPACE} get configmap prices -o jsonpath={.data}`),
    },
    {
      title:
        '4/4 Roll to a version that is healthy but answers with 500: the traffic moves back, and the roll waits for you',
      name: 'stuck roll',
      args: [
        ...roll,
        'web:errors',
        '--on-failure',
        'ask',
        '--question-deadline',
        QUESTION_DEADLINE,
        '--detach',
      ],
      underLoad: true,
      isBadRelease: true,
      after: () => explainStuckRoll(demo, rollId(zone)),
    },
  ];
}

/** Pods listen on loopback addresses, so a fixed port could clash with one of the user's servers. */
async function writeServices(home: string): Promise<string> {
  const path = join(home, 'services.yml');
  const port = await findFreeLocalPort();
  const service = {
    num_instances: INSTANCES,
    public_endpoints: [{ name: DEMO_SERVICE, port, scheme: 'http' }],
    containers: [{ name: DEMO_SERVICE, image: 'web:v1', port }],
  };
  writeFileSync(path, stringify({ [DEMO_SERVICE]: service }));
  return path;
}

async function kubectl({ home }: LightDemo, line: string): Promise<string> {
  const env = { KUBECONFIG: lightKubeconfig(home), KUBECACHEDIR: join(home, 'kubectl-cache') };
  return runCommand(await obtainToolByName('kubectl'), line.split(' '), { env });
}

async function showKubectl(demo: LightDemo, line: string): Promise<void> {
  demo.narrator.print(`$ kubectl ${line}`);
  demo.narrator.print(indentLines(await kubectl(demo, line)));
}

/** Kills the process that runs the workflow when the second half of the new pods appears, and starts another. */
async function killWorkerHalfWay(demo: LightDemo, ended: AbortSignal): Promise<void> {
  const { narrator, home } = demo;
  const countPods = async (): Promise<number> =>
    (await kubectl(demo, 'get pods -o name')).trim().split('\n').length;
  while (!ended.aborted && (await countPods()) <= 1.5 * INSTANCES) await sleep(100);
  const worker = readSandboxState(home)?.processes.find(({ name }) => name === 'workers');
  if (ended.aborted || worker === undefined || !isAlive(worker)) return;
  narrator.print(`$ kill -9 ${worker.pid}  # the Temporal worker that runs the roll`);
  process.kill(worker.pid, 'SIGKILL');
  while (isAlive(worker)) await sleep(20);
  await bringSandboxUp({ home });
  narrator.print("  a new Temporal worker has started, and takes over once the old worker's tasks time out");
}

async function explainStuckRoll({ narrator, once }: LightDemo, operation: string): Promise<void> {
  const explanation = await waitForState(narrator, operation, 'blocked');
  narrator.print(`$ ${commandLine(['op', 'explain', operation])}\n${indentLines(explanation)}`);
  narrator.print(`  Blocked operations in the Temporal UI: ${blockedOperationsLink(loadContext())}`);
  if (!once) return;
  const answer = ['op', 'decide', operation, 'roll-back'];
  narrator.print(`$ ${commandLine(answer)}`);
  await narrator.run(answer);
  narrator.print(indentLines((await waitForState(narrator, operation, 'failed')).split('\n')[0] ?? ''));
}

/** Returns what `op explain` prints once the operation is in this state. */
async function waitForState(narrator: DemoNarrator, operation: string, state: string): Promise<string> {
  for (const deadline = performance.now() + 120_000; ; await sleep(250)) {
    const { code, document, text } = await narrator.run(['op', 'explain', operation]);
    const { explanation } = (document ?? {}) as { explanation?: { state: string; question?: object } };
    // An overdue operation is blocked before it asks.
    if (explanation?.state === state && (state !== 'blocked' || explanation.question)) return text;
    if (code !== EXIT.done || performance.now() > deadline)
      throw new ClientError('failed', `Cannot continue the demo: "${operation}" is not ${state}\n${text}`);
  }
}
