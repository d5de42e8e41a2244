/** The plan and the result of the restore of a whole cluster. */
import { formatDuration } from '../durations.ts';
import type { ClusterRestoreSummary, NextStep, RestoredCluster, RestoreJournal } from './cluster-restore.ts';
import { presentNodes } from './restore-record.ts';

const KUBECTL = 'kubectl --kubeconfig /etc/kubernetes/admin.conf';
const RESTART_KUBELET = 'systemctl restart kubelet';

const step = (nodes: readonly string[], why: string, ...commands: string[]): NextStep[] =>
  nodes.length === 0 || commands.length === 0 ? [] : [{ nodes, why, commands }];

const deleteNodes = (nodes: readonly string[]): string[] =>
  nodes.length === 0 ? [] : [`${KUBECTL} delete node --ignore-not-found ${nodes.join(' ')}`];

function stepsToRejoin({ record, member, replacedNodes }: RestoreJournal): NextStep[] {
  const leftOut = [...record.leftOut, ...record.absent];
  // A blank machine itself takes the place of one node.
  if (leftOut.length === 0 && replacedNodes.length < 2) return [];
  return step(
    [member.name],
    `to print the command that joins a control-plane node in place of ${[...leftOut, ...replacedNodes].join(' or ')}. A machine that returns serves the old data as soon as it has a quorum, so let one return at a time, and run "kubeadm reset" on it`,
    ...deleteNodes(leftOut),
    'kubeadm token create --print-join-command --certificate-key "$(kubeadm init phase upload-certs --upload-certs | tail -n 1)"',
  );
}

function stepsAfterRestore(journal: RestoreJournal): NextStep[] {
  const { record, member, blank, workers, changes } = journal;
  const ofControlPlane = new Set([...record.members.map(({ name }) => name), ...record.leftOut]);
  const others = (nodes: readonly string[] = []): string[] => nodes.filter((one) => !ofControlPlane.has(one));
  return [
    ...step(
      blank && blank.server !== blank.formerServer ? workers : [],
      'to give them the new address of the API. Do the same on any worker node that has joined since the backup. Kubernetes evicts their pods if this takes more than five minutes',
      `sed -i 's#server: .*#server: ${blank?.server}#' /etc/kubernetes/kubelet.conf`,
      RESTART_KUBELET,
    ),
    ...step(
      others(changes?.joined),
      'to register them again. They lose the labels and taints that were added with kubectl',
      RESTART_KUBELET,
    ),
    ...step(
      [member.name],
      'if the nodes that have left are gone for good',
      ...deleteNodes(others(changes?.left)),
    ),
    ...stepsToRejoin(journal),
  ];
}

function stepsAfterUndo(journal: RestoreJournal): NextStep[] {
  const { record, member, blank, workers, changes } = journal;
  if (!record.hasServed || blank) return [];
  if (record.undo?.usesCopies) return stepsToRejoin(journal);
  const nodes = [...workers, ...(changes?.joined ?? [])].filter(
    (one) => !changes?.left.includes(one) && !presentNodes(record).includes(one),
  );
  const why = "because a client that has seen the restored data ignores the previous data's lower revisions";
  return [
    ...step(nodes, why, RESTART_KUBELET),
    ...step(
      [member.name],
      `${why}. Restart your own controllers too`,
      `${KUBECTL} --namespace kube-system rollout restart daemonset,deployment`,
    ),
  ];
}

const warningsOfUndo = ({ record, blank }: RestoreJournal): string[] =>
  record.hasServed && !blank && record.undo?.usesCopies === false
    ? [
        'the previous data has its old revision, because it was damaged or differed between the nodes. Kubelets, kube-proxy and controllers ignore all changes until you run the commands below',
      ]
    : [];

export const summaryOf = (journal: RestoreJournal, isUndo: boolean): ClusterRestoreSummary => ({
  zone: journal.record.cluster,
  backup: journal.record.backup,
  takenAt: journal.record.takenAt,
  members: presentNodes(journal.record),
  ...(journal.changes && { changes: journal.changes }),
  nextSteps: isUndo ? stepsAfterUndo(journal) : stepsAfterRestore(journal),
  warnings: isUndo ? warningsOfUndo(journal) : journal.warnings,
});

function lossLines({ takenAt, changes }: ClusterRestoreSummary, now: number): string[] {
  const named = (what: string, nodes: readonly string[]): string[] =>
    nodes.length === 0 ? [] : [`  Nodes that have ${what}: ${nodes.join(', ')}`];
  return [
    `Lost: every change since ${takenAt.slice(0, 19)}Z, which is ${formatDuration(now - Date.parse(takenAt))} ago. Pods that were created later are stopped.`,
    ...(changes === undefined
      ? [
          `  The cluster's last data cannot be read, so it is unknown which nodes have joined or left. A node that has joined needs "${RESTART_KUBELET}".`,
        ]
      : [
          ...named('joined since, and are not in the backup', changes.joined),
          ...named('left since, and are in the backup', changes.left),
        ]),
  ];
}

const closingLines = ({ nextSteps, warnings }: ClusterRestoreSummary, verb: string): string[] => [
  ...warnings.map((warning) => `warning: ${warning}`),
  ...nextSteps.flatMap(({ nodes, why, commands }) => [
    '',
    `${verb} on ${nodes.join(', ')} as root, ${why}:`,
    ...commands.map((command) => `    ${command}`),
  ]),
];

export function restorePlanText(journal: RestoreJournal, isContinued: boolean, now: number): string {
  const { record, member, blank, dataDir, replacedNodes } = journal;
  const summary = summaryOf(journal, false);
  const others = summary.members.filter((one) => one !== member.name);
  const steps = [
    ...(others.length > 0 ? [`Wait until the same command runs on ${others.join(' and ')}.`] : []),
    ...(blank
      ? [`Make this blank machine the only control-plane node, as ${member.name} at ${blank.address}.`]
      : [
          `Stop the control plane of ${member.name}. The API is down for about a minute, and pods keep running. A Service whose pods have changed since the backup fails until the controllers have caught up.`,
          `Keep the present data in ${dataDir}, put the backup in its place, and start the control plane.`,
        ]),
    ...(replacedNodes.length > 0 ? [`Delete the Node objects of ${replacedNodes.join(', ')}.`] : []),
    ...(blank && blank.server !== blank.formerServer
      ? [`Change the API's address from ${blank.formerServer} to ${blank.server} for kube-proxy and kubeadm.`]
      : []),
    'Check that a new pod answers through a Service.',
  ];
  return [
    `Restore the whole cluster ${record.cluster} from ${record.backup}, which has been proven on this node.`,
    ...(isContinued ? [`This continues the restore that ${record.actor} began at ${record.startedAt}.`] : []),
    ...steps.map((line, at) => `  ${at + 1}. ${line}`),
    ...lossLines(summary, now),
    ...closingLines(summary, 'Afterwards, run'),
  ].join('\n');
}

export function undoPlanText({ record, member, blank }: RestoreJournal): string {
  const others = presentNodes(record).filter((one) => one !== member.name);
  return [
    `Undo the restore of ${record.cluster} from ${record.backup}, which ${record.actor} began at ${record.startedAt}.`,
    blank
      ? `${member.name} stops its control plane, and is blank again.`
      : `${member.name} starts its control plane with the data that it had before.`,
    ...(record.hasServed ? ['Lost: every change since the restore. That data stays on the disk.'] : []),
    ...(others.length > 0 ? [`The same command must run on ${others.join(' and ')}.`] : []),
  ].join('\n');
}

export function resultText(result: RestoredCluster, { blank }: RestoreJournal, now: number): string {
  const { zone, backup, state, kept } = result;
  return [
    ...(state === 'restored'
      ? [
          `${zone} is restored from ${backup}, and a new pod has answered through a Service.`,
          ...lossLines(result, now),
          `Take a backup now, and acknowledge the restore as it says. Until then, "latest" is a backup from before the restore.`,
        ]
      : [
          `The restore of ${zone} is undone: this ${blank ? 'machine is blank' : 'node has its previous data'} again.`,
        ]),
    ...kept.map((folder) => `Kept until you delete it: ${folder}`),
    ...closingLines(result, 'Run'),
  ].join('\n');
}
