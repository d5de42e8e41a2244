/** Predicts what draining each node, one at a time, does to the workloads as they are placed now. */
import { FreeRoom } from '../autoscaling/free-room.ts';
import { Topology, type LabelledPod } from '../autoscaling/topology.ts';
import { evictionRefusal, type DisruptionBudgetView } from '../zone/kubernetes/disruption-budgets.ts';
import { acceptsPod, largestFirst, roomOf, type NodeShape, type Room } from '../zone/kubernetes/pod-fit.ts';
import { isPodServing, needsEviction, PROBE_POD_LABELS, type PodView } from '../zone/kubernetes/pods.ts';
import type { NodeFacts } from './evidence.ts';

export interface SurveyedPod extends LabelledPod {
  readonly view: PodView;
  readonly node: string | undefined;
  /** Absent for a pod without a controller, and one that runs to completion. */
  readonly workload: string | undefined;
  /** True if its Deployment would start a second pod first, were all its ready pods on one node. */
  readonly isRestartable: boolean;
  /** True if a Service selects it, and no container has a `preStop` hook. */
  readonly stopsAtOnce: boolean;
  /** The host paths that a DaemonSet's pod writes to, without those that its node's `data` lists. */
  readonly daemonPaths: readonly string[];
}

export interface SurveyedNode extends NodeFacts, NodeShape {
  /** Its PersistentVolumes, and the host paths that pods write data to. */
  readonly data: readonly string[];
}

export interface ClusterSurvey {
  readonly nodes: readonly SurveyedNode[];
  readonly pods: readonly SurveyedPod[];
  readonly budgets: readonly DisruptionBudgetView[];
}

export interface RollFindings {
  /** Each workload or pod whose eviction a budget refuses now, with the reason. */
  readonly blocked: readonly string[];
  /** The workloads that will have no ready pod for a while. */
  readonly down: readonly string[];
  /** The workloads with a pod that no other node has room for. */
  readonly withoutRoom: readonly string[];
  /** The workloads behind a Service that have no `preStop` hook. */
  readonly withoutPreStop: readonly string[];
  /** The Deployments that are restarted, so that a new pod serves before the old pod stops. */
  readonly restarted: readonly string[];
  /** The workloads whose pods tolerate a cordon, and so can come back to the node before its action. */
  readonly returning: readonly string[];
  /** The pods of Jobs and the like, whose work an eviction interrupts. */
  readonly interrupted: readonly string[];
  /** The pods that no controller would create again. */
  readonly lost: readonly string[];
  /** The workloads and pods that lose the content of `emptyDir` volumes. */
  readonly emptied: readonly string[];
  /** The PersistentVolumes and host paths on the nodes, each with its node. */
  readonly data: readonly string[];
  /** The other host paths that DaemonSets write to. Most hold only state that a new node builds again. */
  readonly daemonPaths: readonly string[];
  /** The workloads that already have a pod that is not ready. */
  readonly unhealthy: readonly string[];
}

export const isLostByEviction = ({ controller, labels }: PodView): boolean =>
  controller === undefined && labels['app'] !== PROBE_POD_LABELS.app;

const CORDON = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' } as const;

export const toleratesCordon = ({ tolerations }: Pick<SurveyedPod, 'tolerations'>): boolean =>
  acceptsPod({ labels: {}, taints: [CORDON] }, { selectors: [], tolerations });

const namesOf = (pods: readonly SurveyedPod[]): string[] =>
  [...new Set(pods.map(({ workload, view }) => workload ?? `Pod ${view.pod}`))].toSorted();

export function findingsOf(survey: ClusterSurvey, names: ReadonlySet<string | undefined>): RollFindings {
  const { nodes, pods } = survey;
  const moving = pods.filter(({ node, view }) => names.has(node) && needsEviction(view) && !view.endsBy);
  const homeless = podsWithoutRoom(survey, moving);
  const serving = Map.groupBy(
    pods.filter(({ view, workload }) => workload && isPodServing(view) && needsEviction(view)),
    ({ workload }) => workload,
  );
  const together = [...serving.values()].filter((own) =>
    own.every(({ node }) => names.has(node) && node === own[0]!.node),
  );
  const restarted = new Set(
    together
      .filter((own) => own.every((pod) => pod.isRestartable && !homeless.has(pod) && !toleratesCordon(pod)))
      .flat(),
  );
  const down = together.filter(
    (own) =>
      (own.length === 1 && !restarted.has(own[0]!)) ||
      own.every((pod) => homeless.has(pod) || toleratesCordon(pod)),
  );
  return {
    blocked: refusals(
      survey,
      moving.filter((pod) => !restarted.has(pod)),
    ),
    down: namesOf([...down.flat(), ...soleDaemonPods(pods, names)]),
    withoutRoom: namesOf([...homeless]),
    withoutPreStop: namesOf(moving.filter(({ stopsAtOnce }) => stopsAtOnce)),
    restarted: namesOf([...restarted]),
    returning: namesOf(moving.filter((pod) => pod.workload && toleratesCordon(pod))),
    interrupted: moving.flatMap(({ workload, view }) =>
      !workload && view.controller ? `${view.pod} of a ${view.controller}` : [],
    ),
    lost: moving.filter(({ view }) => isLostByEviction(view)).map(({ view }) => view.pod),
    emptied: namesOf(moving.filter(({ view }) => view.emptied)),
    data: nodes.flatMap(({ name, data }) => (names.has(name) ? data.map((what) => `${name}: ${what}`) : [])),
    daemonPaths: [
      ...new Set(pods.flatMap(({ node, daemonPaths }) => (names.has(node) ? daemonPaths : []))),
    ].toSorted(),
    unhealthy: namesOf(pods.filter(({ workload, view }) => workload && !view.ready && !view.endsBy)),
  };
}

/** A drain leaves a DaemonSet's pod alone, but it stops with its node. */
function soleDaemonPods(pods: readonly SurveyedPod[], names: ReadonlySet<string | undefined>): SurveyedPod[] {
  const serving = pods.filter(({ view }) => view.controller === 'DaemonSet' && isPodServing(view));
  return [...Map.groupBy(serving, ({ workload }) => workload).values()]
    .filter((own) => own.length === 1 && names.has(own[0]!.node))
    .flat();
}

function refusals({ budgets }: ClusterSurvey, pods: readonly SurveyedPod[]): string[] {
  const byNamespace = Map.groupBy(budgets, ({ budget }) => budget.split('/')[0]);
  const lines = pods.flatMap((pod) => {
    const because = evictionRefusal(pod.view, byNamespace.get(pod.namespace) ?? []);
    return because === undefined ? [] : `${namesOf([pod])[0]}: ${because}`;
  });
  return [...new Set(lines)].toSorted();
}

function podsWithoutRoom({ nodes, pods }: ClusterSurvey, moving: readonly SurveyedPod[]): Set<SurveyedPod> {
  const byNode = Map.groupBy(pods, ({ node }) => node);
  const leaving = Map.groupBy(moving, ({ node }) => node);
  const topology = new Topology(pods);
  const room = new FreeRoom<SurveyedNode>();
  for (const node of nodes) {
    topology.addNode(node, byNode.get(node.name) ?? []);
    if (!node.isCordoned && node.notReady === undefined)
      room.set(node, roomOf(node, byNode.get(node.name) ?? []));
  }
  const recreated = (node: SurveyedNode): SurveyedPod[] =>
    (leaving.get(node.name) ?? []).filter(({ workload }) => workload);
  return new Set(nodes.flatMap((node) => tryDrain(topology, room, node, recreated(node))));
}

/** Returns the pods that find no place, and leaves the topology and the room as they were. */
function tryDrain(
  topology: Topology,
  room: FreeRoom<SurveyedNode>,
  from: SurveyedNode,
  pods: readonly SurveyedPod[],
): SurveyedPod[] {
  const before = new Map<SurveyedNode, Room>();
  const places = new Map<SurveyedPod, SurveyedNode>();
  topology.setRemoval(from, 'cordoned');
  for (const pod of pods) topology.count(pod, from, -1);
  for (const pod of largestFirst(pods)) {
    const allows = topology.ruleFor(pod);
    const to = room.firstNodeFor(pod, (node) => node !== from && allows(node));
    if (to === undefined) continue;
    const had = room.take(to, pod);
    if (!before.has(to)) before.set(to, had);
    places.set(pod, to);
    topology.count(pod, to, 1);
  }
  for (const [pod, to] of places) topology.count(pod, to, -1);
  for (const [to, had] of before) room.set(to, had);
  for (const pod of pods) topology.count(pod, from, 1);
  topology.setRemoval(from, undefined);
  return pods.filter((pod) => !places.has(pod));
}
