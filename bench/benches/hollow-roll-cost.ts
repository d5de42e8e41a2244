/** What a rollout costs in a zone without machines: CPU time by process, and requests to the API server. */
import { readdirSync, readFileSync } from 'node:fs';
import { sendApiServerGetRequest, type KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { processorSeconds, sum } from '../processes.ts';

/** Labels by process name, which Linux cuts to 15 characters. */
const PROGRAMS: Readonly<Record<string, string>> = {
  'kube-apiserver': 'API server',
  etcd: 'etcd',
  'kube-controller': 'controller manager and scheduler',
  'kube-scheduler': 'controller manager and scheduler',
};
const THIS_PROCESS = 'agents, Temporal workers, kubelets and load';
const OTHERS = 'proxies and Temporal server';

export const CPU_LABELS = [...new Set(Object.values(PROGRAMS)), THIS_PROCESS, OTHERS];

export interface Cost {
  /** By label. */
  readonly cpuSeconds: Readonly<Record<string, number>>;
  readonly podWrites: number;
  readonly podLists: number;
}

/** Starts counting. The returned function reads the cost since then. */
export async function startCountingCost(access: KubernetesAccess): Promise<() => Promise<Cost>> {
  const requests = await readPodRequests(access);
  const cpu = readCpuSeconds();
  return async () => {
    const cpuNow = readCpuSeconds();
    const requestsNow = await readPodRequests(access);
    return {
      cpuSeconds: Object.fromEntries(CPU_LABELS.map((label) => [label, cpuNow(label) - cpu(label)])),
      podWrites: requestsNow.writes - requests.writes,
      podLists: requestsNow.lists - requests.lists,
    };
  };
}

/** Reads all processes. The benchmark has its own PID namespace, so they all belong to it. */
function readCpuSeconds(): (label: string) => number {
  const totals = new Map<string, number>();
  for (const pid of readdirSync('/proc').filter((entry) => /^\d+$/.test(entry))) {
    let stat: string;
    try {
      stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    } catch {
      continue; // the process has exited
    }
    const name = stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')'));
    const label = Number(pid) === process.pid ? THIS_PROCESS : (PROGRAMS[name] ?? OTHERS);
    totals.set(label, (totals.get(label) ?? 0) + processorSeconds(stat));
  }
  return (label) => totals.get(label) ?? 0;
}

async function readPodRequests(access: KubernetesAccess): Promise<{ writes: number; lists: number }> {
  const { status, body } = await sendApiServerGetRequest(access, '/metrics', AbortSignal.timeout(30_000));
  if (status !== 200) throw new Error(`Cannot read the API server's metrics: HTTP ${status}`);
  const lines = body
    .split('\n')
    .filter((line) => line.startsWith('apiserver_request_total{') && line.includes('resource="pods"'));
  const count = (verbs: RegExp): number =>
    sum(lines.filter((line) => verbs.test(line)).map((line) => Number(line.split(' ').at(-1))));
  return { writes: count(/verb="(POST|PUT|PATCH|DELETE)"/), lists: count(/verb="LIST"/) };
}
