/** The plan and the result of a roll, for the user. */
import type { NodeRollResult } from '../operations/node-roll.ts';
import { formatUtcTime } from '../text/time.ts';
import { deletesMachines } from './evidence.ts';
import type { RollPlan, RollSettings } from './plan.ts';

const MAX_LISTED = 10;

export const nodeCount = (count: number): string => `${count} ${count === 1 ? 'node' : 'nodes'}`;

function section(heading: string, items: readonly string[]): string[] {
  if (items.length === 0) return [];
  const more =
    items.length > MAX_LISTED ? [`and ${items.length - MAX_LISTED} more; --json lists them all`] : [];
  return ['', `${heading}:`, ...[...items.slice(0, MAX_LISTED), ...more].map((line) => `  ${line}`)];
}

const EVIDENCE: Readonly<Record<string, string>> = {
  reboot: 'a new boot id',
  replace: 'the Node to be gone, and a new machine to be ready',
  removal: 'the Node to be gone',
  nothing: 'no evidence; the action must return only when the node is back',
};

export interface RollTiming {
  readonly soakMs: number;
  readonly window?: string | undefined;
}

export function rollPlanText(plan: RollPlan, settings: RollSettings, { soakMs, window }: RollTiming): string {
  const { cluster, nodes, batchSize, continues, hash } = plan;
  const { run, before, checks, expect, probe } = settings;
  const steps = [
    `wait for healthy workloads${checks.length > 0 ? `, and for ${checks.join(', ')}` : ''}`,
    ...(before ? [`run ${before}`] : []),
    'cordon and drain',
    `run ${run}`,
    `wait for ${EVIDENCE[expect] ?? `kubelet ${expect}`}`,
    ...(expect === 'removal'
      ? []
      : [`test its network with pods of ${probe.image} in namespace ${probe.namespace}, and uncordon`]),
    `wait until the checks have passed for ${soakMs / 1_000} s`,
  ];
  const order = nodes.map(({ name, isControlPlane }) =>
    isControlPlane ? `${name} (control plane, alone)` : name,
  );
  return [
    `roll ${nodeCount(nodes.length)} of context "${cluster.context}" (${cluster.server}), plan ${hash.slice(0, 12)}`,
    ...(continues
      ? [
          `This continues the roll that ${continues.startedBy} began at ${formatUtcTime(continues.startedAt)}. It has finished ${nodeCount(continues.rolled)}.`,
        ]
      : []),
    ...section(
      'Their action has already run, and is not repeated for a changed script',
      continues?.acted ?? [],
    ),
    ...section(batchSize === 1 ? 'One at a time' : `One first, then ${batchSize} at a time`, order),
    ...section(`For each node${window ? `, starting only within "${window}"` : ''}`, steps),
    ...findingsText(plan, settings),
  ].join('\n');
}

function findingsText(plan: RollPlan, { expect, force }: RollSettings): string[] {
  const { findings } = plan;
  const deleted = force ? 'deleted' : 'deleted only after a question';
  return [
    ...section('Left alone', plan.leftAlone),
    ...section(
      'Not ready, so the roll will wait for them',
      plan.notReady.filter((name) => !plan.continues?.begun.includes(name)),
    ),
    ...section('Cordoned, and will stay so', plan.cordoned),
    ...section('Disruption budgets will block', findings.blocked),
    ...section('Will be down until their pods have started again', findings.down),
    ...section(
      'Tolerate the cordon, so a pod can return to its node and go down with it',
      findings.returning,
    ),
    ...section('Interrupted, which can fail their Job', findings.interrupted),
    ...section('No other node has room for a pod of', findings.withoutRoom),
    ...section('May lose requests for about a second, for lack of a preStop hook', findings.withoutPreStop),
    ...section('Restarted, so that a new pod serves before the old pod stops', findings.restarted),
    ...section(`Pods without a controller, ${deleted}`, findings.lost),
    ...section('Lose their emptyDir volumes', findings.emptied),
    ...section(
      deletesMachines(expect)
        ? `Data that goes with its machine, ${deleted}`
        : 'Data on the nodes; a pod that moves starts without its host paths',
      findings.data,
    ),
    ...section(
      'Host paths of DaemonSets, deleted with their machines without a question',
      deletesMachines(expect) ? findings.daemonPaths : [],
    ),
    ...section(
      plan.continues ? 'Unhealthy now' : 'Already unhealthy, and only checked for getting worse',
      findings.unhealthy,
    ),
    ...section('Missing permissions, without which the roll does not start', plan.missingPermissions),
  ];
}

export const rollResultText = (context: string, result: NodeRollResult): string =>
  [
    `rolled ${nodeCount(result.rolled)} of context "${context}"`,
    ...section('Left the cluster before their action', result.gone),
    ...section('Not checked', result.unchecked),
    ...section('All pods are on one node; "kubectl rollout restart" spreads them', result.onOneNode),
  ].join('\n');
