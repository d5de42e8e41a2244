/** Chooses the nodes of a roll and their order. */
import { ZonewrightError } from '../errors.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';
import { formatUtcTime } from '../text/time.ts';
import { SLOT_LABEL } from '../zone/spec/node-labels.ts';
import { deletesMachines, isKubeletVersion, runsVersion, type NodeFacts } from './evidence.ts';
import { findingsOf, type ClusterSurvey, type RollFindings } from './findings.ts';
import { etcdMembers, whyTooFewMembers, type EtcdPods } from './quorum.ts';
import { hasReached, type PlannedNode, type RollIntent, type RollRecord } from './record.ts';

/** What the user has asked for. It never leaves the user's process. */
export interface RollSettings {
  readonly selector?: string | undefined;
  readonly nodes: readonly string[];
  readonly controlPlane: boolean;
  /** The commands, as absolute paths. */
  readonly run: string;
  readonly before?: string | undefined;
  readonly checks: readonly string[];
  readonly expect: string;
  /** A number of nodes, or a percentage of the selected nodes. */
  readonly maxUnavailable: string;
  readonly probe: RollRecord['probe'];
  /** Deletes pods without a controller, and the data of deleted machines, without a question. */
  readonly force: boolean;
}

export interface ClusterIdentity {
  /** The UID of its `kube-system` namespace. */
  readonly uid: string;
  /** The kubeconfig's context. */
  readonly context: string;
  readonly server: string;
}

export interface RollPlan {
  readonly cluster: ClusterIdentity;
  readonly intent: RollIntent;
  readonly nodes: readonly PlannedNode[];
  readonly batchSize: number;
  /** Set if an unfinished roll is continued. `begun` are its nodes that were being rolled. */
  readonly continues?: Pick<RollRecord, 'startedAt' | 'startedBy' | 'rolled' | 'question'> & {
    readonly begun: readonly string[];
    /** Those of them whose action has succeeded. */
    readonly acted?: readonly string[];
    /** True if the action has started for each of them, so that no node is about to be taken down. */
    readonly isAfterActions: boolean;
  };
  /** The nodes that match, but are left alone, each with the reason. */
  readonly leftAlone: readonly string[];
  readonly notReady: readonly string[];
  /** The nodes that a user has cordoned. They stay so. */
  readonly cordoned: readonly string[];
  readonly findings: RollFindings;
  readonly missingPermissions: readonly string[];
  readonly hash: string;
}

export interface RollSources extends ClusterSurvey {
  readonly cluster: ClusterIdentity;
  /** The names of the nodes that match the selector. */
  readonly matching: ReadonlySet<string>;
  /** The nodes that a roll has cordoned. */
  readonly cordonedByRoll: ReadonlySet<string>;
  readonly etcdPods: EtcdPods;
  readonly record: RollRecord | undefined;
  readonly missingPermissions: readonly string[];
}

/** A larger batch would make a workflow's history too long. */
export const MAX_BATCH = 10;

const refusal = (why: string): ZonewrightError =>
  new ZonewrightError('Conflict', `Cannot roll the nodes: ${why}`);

export function planNodeRoll(settings: RollSettings, sources: RollSources): RollPlan {
  const { cluster, record, missingPermissions, cordonedByRoll } = sources;
  if (sources.nodes.some(({ labels }) => SLOT_LABEL in labels))
    throw refusal(`context "${cluster.context}" is a zone; "zonewright zone update" replaces its nodes`);
  const intent = intentOf(settings);
  if (record && canonicalJson(record.intent) !== canonicalJson(intent))
    throw refusal(
      `the roll that ${record.startedBy} began at ${formatUtcTime(record.startedAt)} is unfinished (${intentText(record.intent)}). Run that command again, or end it with "zonewright node roll --abort"`,
    );
  const { chosen, leftAlone } = record
    ? { chosen: [...record.active, ...record.pending], leftAlone: [] }
    : chooseNodes(settings, sources);
  const nodes = chosen.map(({ name, machine, isControlPlane }) => ({
    name,
    machine,
    ...(isControlPlane && { isControlPlane }),
  }));
  const names = new Set(nodes.map(({ name }) => name));
  const namesWhere = (condition: (node: NodeFacts) => boolean): string[] =>
    sources.nodes.filter((node) => names.has(node.name) && condition(node)).map(({ name }) => name);
  // A control-plane node goes only while the others are ready.
  const isNeeded = (node: NodeFacts): boolean =>
    names.has(node.name) || (node.isControlPlane && nodes.some((one) => one.isControlPlane));
  const batchSize = batchSizeOf(settings.maxUnavailable, nodes.length + (record?.rolled ?? 0));
  return {
    cluster,
    intent,
    nodes,
    batchSize,
    ...(record && { continues: progressOf(record) }),
    leftAlone,
    notReady: sources.nodes
      .filter((node) => node.notReady !== undefined && isNeeded(node))
      .map(({ name }) => name),
    cordoned: namesWhere(({ name, isCordoned }) => isCordoned && !cordonedByRoll.has(name)),
    findings: findingsOf(sources, names),
    missingPermissions,
    hash: sha256Hex(canonicalJson({ cluster: cluster.uid, nodes, settings })),
  };
}

export const progressOf = ({
  startedAt,
  startedBy,
  rolled,
  active,
  question,
}: RollRecord): NonNullable<RollPlan['continues']> => ({
  startedAt,
  startedBy,
  rolled,
  begun: active.map(({ name }) => name),
  acted: active.filter(({ stage }) => hasReached(stage, 'ended')).map(({ name }) => name),
  isAfterActions: active.length > 0 && active.every(({ stage }) => hasReached(stage, 'started')),
  ...(question && { question }),
});

function intentOf({ selector, nodes, controlPlane, run, expect }: RollSettings): RollIntent {
  const words = [
    ...nodes,
    ...(selector ? [`--selector ${selector}`] : []),
    ...(controlPlane ? ['--control-plane'] : []),
  ];
  return { selection: words.join(' '), run: run.slice(run.lastIndexOf('/') + 1), expect };
}

const intentText = ({ selection, run, expect }: RollIntent): string =>
  `${selection} --run ${run} --expect ${expect}`.trim();

function chooseNodes(
  { selector, nodes: named, controlPlane, expect }: RollSettings,
  { nodes, matching, etcdPods }: RollSources,
): { readonly chosen: readonly NodeFacts[]; readonly leftAlone: readonly string[] } {
  const unknown = named.find((name) => !matching.has(name));
  if (unknown !== undefined)
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot roll "${unknown}": there is no such node${selector ? ` among "${selector}"` : ''}`,
    );
  const selected = nodes.filter(({ name }) => (named.length > 0 ? named.includes(name) : matching.has(name)));
  const isAllowed = ({ isControlPlane }: NodeFacts): boolean =>
    !isControlPlane || controlPlane || named.length > 0;
  if (!selected.some(isAllowed))
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot roll the nodes: ${selected.length > 0 ? 'only control-plane nodes match; add --control-plane' : `none matches "${selector ?? ''}"`}`,
    );
  const whyLeftAlone = (node: NodeFacts): string | undefined => {
    if (!isAllowed(node)) return 'control plane';
    return isKubeletVersion(expect) && runsVersion(node, expect) ? `has ${expect}` : undefined;
  };
  const order = (a: NodeFacts, b: NodeFacts): number =>
    Number(b.isControlPlane) - Number(a.isControlPlane) ||
    named.indexOf(a.name) - named.indexOf(b.name) ||
    a.name.localeCompare(b.name, 'en', { numeric: true });
  const chosen = selected.filter((node) => whyLeftAlone(node) === undefined).toSorted(order);
  for (const { name } of chosen.filter(({ isControlPlane }) => isControlPlane)) {
    if (deletesMachines(expect))
      throw refusal(
        `${name} is a control-plane node, and a roll cannot check that etcd has dropped its member`,
      );
    const why = whyTooFewMembers(name, etcdMembers(nodes, etcdPods));
    if (why !== undefined) throw refusal(why);
  }
  const leftAlone = selected.flatMap((node) =>
    whyLeftAlone(node) ? `${node.name} (${whyLeftAlone(node)})` : [],
  );
  return { chosen, leftAlone };
}

function batchSizeOf(maxUnavailable: string, total: number): number {
  const number = Number.parseInt(maxUnavailable, 10);
  const wanted = maxUnavailable.endsWith('%') ? Math.floor((total * number) / 100) : number;
  return Math.min(MAX_BATCH, Math.max(1, wanted));
}
