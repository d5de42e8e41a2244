/** Outages of a zone with one machine per role, and of its dependencies. On return each is over or recovers unaided. */
import type { Client } from '@temporalio/client';
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MACHINE_CONFIG_PATH } from '../../domain/machine-config.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { readSandboxProxySettings, sandboxHome } from '../../sandbox/state.ts';
import { bootTime, nsenterCommand, inside, reboot, type Machine } from '../system/machines.ts';
import { awsProxy, good, sandbox, until } from '../system/cli.ts';

export type Machines = Readonly<Record<'border' | 'director' | 'worker', Machine>>;

/** Longer than the request timeout. */
const OUTAGE_MS = 15_000;

const processes = (...names: string[]) => sandbox().processes.filter(({ name }) => names.includes(name));
const emulator = () => readSandboxProxySettings(sandboxHome()).motoUrl;
export const signalUnits = (signal: string, machine: Machine, ...units: string[]) =>
  inside(machine, 'systemctl', 'kill', `--signal=${signal}`, '--kill-whom=main', ...units);
const kill = (machine: Machine, ...units: string[]) => signalUnits('KILL', machine, ...units);

/** Runs the host's `nft` in a machine's network namespace. */
export const nft = (machine: Machine, commands: string) =>
  runHostCommand('nsenter', [...nsenterCommand(machine)[1].slice(0, 2), '--net', 'nft', commands]);

export const OUTAGES: Readonly<Record<string, (machines: Machines) => Promise<unknown>>> = {
  'Temporal and S3 are killed': async () => {
    await terminateProcesses(processes('temporal', 's3'), 0);
    await good('sandbox', 'up');
  },
  'the AWS emulator hangs, then the AWS API proxy': async () => {
    for (const { pid } of processes('moto', 'front')) {
      process.kill(pid, 'SIGSTOP');
      await sleep(OUTAGE_MS / 2);
      process.kill(pid, 'SIGCONT');
    }
  },
  'the AWS API proxy is unreachable': () => makeUnreachable(sandbox().awsEndpoint),
  'the AWS emulator is unreachable from the proxy': () => makeUnreachable(emulator()),
  'the API server, the controllers and both etcds are killed': ({ director }) =>
    kill(director, 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'etcd', 'etcd-discovery'),
  'containerd, the agents and HAProxy are killed': ({ border, worker }) =>
    Promise.all([
      kill(worker, 'containerd', 'zonewright-presence', 'zonewright-api-proxy'),
      kill(
        border,
        ...['zone-worker', 'border-agent', 'haproxy', 'api-proxy'].map((unit) => `zonewright-${unit}`),
      ),
    ]),
  'a kubelet hangs': async ({ worker }) => {
    await signalUnits('STOP', worker, 'kubelet');
    await sleep(OUTAGE_MS);
    await signalUnits('CONT', worker, 'kubelet');
  },
  'the availability zone of director and worker is cut off': async ({ director, worker }) => {
    await awsProxy().links([director.id, worker.id], false);
    await sleep(OUTAGE_MS);
    await awsProxy().links([director.id, worker.id], true);
  },
  'packets from the director to the border are dropped': async ({ border, director }) => {
    const chain = `chain in { type filter hook input priority -10; ip saddr ${director.privateIp} drop; }`;
    await nft(border, `table ip mishap { ${chain}; }`);
    await sleep(OUTAGE_MS);
    await nft(border, 'delete table ip mishap');
  },
  'the disk of etcd is full': async ({ director }) => {
    const file = '/var/lib/zonewright/etcd-volume/ballast';
    const fill = `fallocate --length 1T ${file}; cat /dev/zero >>${file}`;
    await assert.rejects(inside(director, 'sh', '-c', fill), /cat: .*No space left/);
    await sleep(OUTAGE_MS);
    await inside(director, 'rm', file);
  },
  'every machine reboots': async (machines) => {
    const all = Object.values(machines);
    const bootTimes = await Promise.all(all.map(bootTime));
    await reboot(all);
    const areNew = async () => (await Promise.all(all.map(bootTime))).every((at, n) => at !== bootTimes[n]);
    await until('all to have booted', 300, areNew, 2_000);
  },
  "the clock of the zone's Temporal worker jumps four minutes": ({ border }) =>
    setClock(border, 'zone-worker', 240_000),
  'the clocks of a worker and a border are eight minutes apart': ({ border, worker }) =>
    Promise.all([
      ...['presence', 'credentials'].map((agent) => setClock(worker, agent, -240_000)),
      ...['border-agent', 'zone-worker'].map((agent) => setClock(border, agent, 240_000)),
    ]),
};

/**
 * Makes a server look dead: open connections are reset, in-flight responses are lost, and new connections are refused.
 * The process keeps running, because its memory holds the state of the AWS account.
 */
async function makeUnreachable(
  url: string,
  meanwhile: () => Promise<unknown> = () => sleep(OUTAGE_MS),
): Promise<void> {
  const { hostname, port } = new URL(url);
  const table = `ip zonewright-dead-${port}`;
  const refuse = `ip daddr ${hostname} tcp dport ${port} reject with tcp reset`;
  await runHostCommand('nft', [
    `table ${table} { chain in { type filter hook input priority -10; ${refuse}; }; }`,
  ]);
  try {
    await runHostCommand('ss', ['--kill', '--tcp', 'src', `${hostname}:${port}`]);
    await assert.rejects(fetch(url), ({ cause }: Error) => /ECONN(REFUSED|RESET)/.test(String(cause)));
    await meanwhile();
  } finally {
    await runHostCommand('nft', [`delete table ${table}`]);
  }
}

/** Reboots a machine with a clean cloud-init state while the metadata service, which needs the emulator, fails. */
export async function bootWithoutMetadata(machine: Machine): Promise<void> {
  await inside(machine, 'sh', '-c', `cloud-init clean && rm ${MACHINE_CONFIG_PATH}`);
  const hasGivenUp = async () =>
    (await inside(machine, 'readlink', '/var/lib/cloud/instance')).includes('datasource-none');
  await makeUnreachable(emulator(), async () => {
    await inside(machine, 'systemd-run', '--on-active=1', 'systemctl', 'reboot');
    await until('cloud-init to give up', 300, hasGivenUp, 1_000);
  });
}

/** Skews an agent's clock until the next reboot. All machines share the kernel's clock, so this patches `Date`. */
function setClock(machine: Machine, agent: string, aheadMs: number): Promise<unknown> {
  const clock = `const { now } = Date;
    globalThis.Date = new Proxy(Date, {
      construct: (Real, given) => new Real(...(given.length > 0 ? given : [Real.now()])),
    });
    Date.now = () => now() + ${aheadMs};`;
  const unit = `zonewright-${agent}.service`;
  const file = `/run/clock-${agent}.cjs`;
  const script = `echo "$0" >${file}; chmod a+r ${file}; mkdir -p /run/systemd/system/${unit}.d
    printf '[Service]\\nEnvironment=NODE_OPTIONS=--require=${file}\\n' >/run/systemd/system/${unit}.d/clock.conf
    systemctl daemon-reload; systemctl restart ${unit}`;
  return inside(machine, 'sh', '-ec', script, clock);
}

/** Returns the running workflow of a type, once its history has at least `event` events. */
export async function waitForEvent(client: Client, type: string, event: number) {
  const query = `WorkflowType = '${type}' AND ExecutionStatus = 'Running'`;
  const find = async () => {
    for await (const found of client.workflow.list({ query })) return found;
    return assert.fail('no such workflow is running');
  };
  const handle = client.workflow.getHandle((await until(`${type} to begin`, 120, find, 50)).workflowId);
  await until(`event ${event}`, 300, async () => (await handle.describe()).historyLength >= event, 50);
  return handle;
}
