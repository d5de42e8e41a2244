/**
 * Every patch id of the workflows. Histories store these ids, so never rename or reuse one. Add a new row at the end.
 * Only this file may call the SDK's `patched()`.
 */
import { deprecatePatch, patched } from '@temporalio/workflow';

export interface Patch {
  /** The version of zonewright that introduced the patch. */
  readonly release: string;
  /** What a run does that passed this point on an earlier version. */
  readonly before: string;
}

export const PATCHES = {
  'asks-before-admission': {
    release: '0.2.0',
    before: 'Older runs hold the zone lock while they wait for the approval.',
  },
  'create-looks-whether-it-may-write': {
    release: '0.2.0',
    before: 'Older runs skip the write check of the zone store, and fail at the first manifest write.',
  },
  'looks-while-it-replaces': {
    release: '0.2.0',
    before: 'Older runs stop monitoring the zone while they replace a machine.',
  },
  'restore-admits-all': {
    release: '0.2.0',
    before: 'Older runs admit only the worker nodes that the snapshot does not know.',
  },
  'silence-asks-ec2': {
    release: '0.2.0',
    before: 'Older runs wait for the next regular EC2 status check when a machine goes silent.',
  },
  'soak-watches-resources': {
    release: '0.2.0',
    before: "Older runs do not check the zone's initial resources.",
  },
  'steps-share-a-write': {
    release: '0.2.0',
    before: 'In older runs each step starts a manifest write of its own.',
  },
  'two-witnesses': {
    release: '0.2.0',
    before: 'Older runs judge a machine by a single source.',
  },
  'upgrade-looks-again': {
    release: '0.2.0',
    before:
      'Older runs do not recheck the services before the promotion, or the health before the destruction.',
  },
  'upgrade-looks-at-names': {
    release: '0.2.0',
    before:
      'Older runs ask about destroying the old zone without checking which DNS names still point at it.',
  },
  'approval-policy': {
    release: '0.3.0',
    before: 'Older runs do not read the approval policy.',
  },
  'backup-keep-unproven': {
    release: '0.3.0',
    before: 'Older runs delete a backup whose proof could not run.',
  },
  'backup-recovery-set': {
    release: '0.3.0',
    before: 'Older runs store no recovery set, and their proofs read no Secret.',
  },
  'bounded-lock-queue': {
    release: '0.3.0',
    before:
      'Older runs hold every request, and start a `keeper.settle` for each new one however far back it is.',
  },
  'closes-keep-alive-connections': {
    release: '0.3.0',
    before: 'Older runs terminate a border with its keep-alive connections open, which resets them.',
  },
  'control-signals': {
    release: '0.3.0',
    before: 'Older runs ignore the signals that pause, resume, abort or answer an operation.',
  },
  'copies-to-replica': {
    release: '0.3.0',
    before: 'Older runs do not copy a backup to the replica bucket.',
  },
  'defragments-after-backup': {
    release: '0.3.0',
    before: "Older scheduled backups end without looking at etcd's size.",
  },
  'destroy-deletes-schedules': {
    release: '0.3.0',
    before: "Older runs leave the zone's schedules in place.",
  },
  'finish-lock-signals': {
    release: '0.3.0',
    before:
      'Older runs continue as new only at a moment when no signal is being sent, which a burst of requests delays.',
  },
  'gate-ignores-nan': {
    release: '0.3.0',
    before: 'In older runs, a NaN query result fails the metric gate.',
  },
  'hand-written-inputs': {
    release: '0.3.0',
    before: 'Older runs fail on a hand-written input.',
  },
  'input-limits': {
    release: '0.3.0',
    before: 'Older runs accept input of any size.',
  },
  'repeated-question-needs-id': {
    release: '0.3.0',
    before: 'Older runs start no timer for a repeated question.',
  },
  'restore-checks-first': {
    release: '0.3.0',
    before: 'Older runs notice a damaged snapshot or an unusable key only at the step that needs it.',
  },
  'restore-places-services': {
    release: '0.3.0',
    before: 'Older runs do not place services on the worker nodes that the snapshot does not know.',
  },
  'upgrade-carries-schedules': {
    release: '0.3.0',
    before: 'Older runs give the new zone only the schedule and zone watch of its zone file.',
  },
  'wipe-deletes-schedules': {
    release: '0.3.0',
    before: "Older runs leave the zone's schedules in place.",
  },
  'abort-after-commit-point': {
    release: '0.4.0',
    before: 'Older runs refuse an abort while they pass a commit point.',
  },
  'builders-share-a-profile': {
    release: '0.4.0',
    before: 'Older runs create an instance profile for each bake.',
  },
  'drift-checks-automation': {
    release: '0.4.0',
    before: 'Older runs do not check the schedules and the zone watch.',
  },
  'own-undo-keeps-what-works': {
    release: '0.4.0',
    before: 'Older runs undo their own steps without checking the zone that the rollback returns to.',
  },
  'restore-names-remains': {
    release: '0.4.0',
    before: 'Older runs do not report what was created after the snapshot and is left over.',
  },
  'restore-needs-no-worker': {
    release: '0.4.0',
    before: 'Older runs wait for a test pod even if no worker node is ready.',
  },
  'restore-passes-dead-borders': {
    release: '0.4.0',
    before: 'Older runs wait for every router to load the services, even if a border is dead.',
  },
  'restore-passes-hung-nodes': {
    release: '0.4.0',
    before: 'Older runs wait until every node is ready.',
  },
  'restore-pins-backups': {
    release: '0.4.0',
    before: 'Older runs do not protect the backups of a restore from retention.',
  },
  'restore-updates-services': {
    release: '0.4.0',
    before: 'Older runs leave the service records as they were before the restore.',
  },
  'retention-waits-for-restores': {
    release: '0.4.0',
    before: 'Older runs delete expired backups while a restore is open.',
  },
  'rotation-backs-up': {
    release: '0.4.0',
    before: 'Older runs make no backup after a key rotation.',
  },
  'strict-soak': {
    release: '0.4.0',
    before: 'Older runs only require instances to be healthy at the end of a soak, and split no traffic.',
  },
  'undo-keeps-what-works': {
    release: '0.4.0',
    before:
      'Older runs neither check the zone that a rollback returns to, nor back up the one that it destroys.',
  },
  'watch-asks-about-volumes': {
    release: '0.4.0',
    before: 'In older runs, the zone watch removes a node with PersistentVolumes without a question.',
  },
  'watch-asks-after-failure': {
    release: '0.4.0',
    before: 'Older runs ask no question after a repair has failed.',
  },
  'watch-keeps-asking': {
    release: '0.4.0',
    before: 'Older runs ask once about a machine.',
  },
  'backup-checks-cluster': {
    release: '0.5.0',
    before: 'Older runs accept a snapshot of any cluster, and call no outside monitor.',
  },
  'bundles-bound-to-zones': {
    release: '0.5.0',
    before: 'Older runs deliver any bundle to any zone.',
  },
  'join-with-alternatives': {
    release: '0.5.0',
    before: 'Older runs ignore the alternative machines of a plan.',
  },
  'one-question-per-failure': {
    release: '0.5.0',
    before: 'Older runs ask once for each step that a shared failure has hit.',
  },
  'restore-asks-about-snapshot-copy': {
    release: '0.5.0',
    before: 'Older runs fail without a question if the snapshot copy cannot be deleted.',
  },
  'restore-splits-traffic': {
    release: '0.5.0',
    before: 'In older runs, a rejected version gets traffic until its roll is ended.',
  },
  'runs-on-to-a-safe-state': {
    release: '0.5.0',
    before: "Older runs pause anywhere, and can be aborted between a machine's deletion and its replacement.",
  },
  'scale-down-keeps-healthy': {
    release: '0.5.0',
    before: 'Older runs stop the highest numbers whatever the health of the others.',
  },
  'undo-keeps-protections': {
    release: '0.5.0',
    before: 'Older runs try every undo, whichever has failed before.',
  },
  'undone-destroy-restarts-watches': {
    release: '0.5.0',
    before: "When older runs are undone, the zone's watches can stay stopped.",
  },
  'update-records-waves': {
    release: '0.5.0',
    before: 'Older runs do not write their waves to the zone manifest.',
  },
  'update-replans-before-start': {
    release: '0.5.0',
    before: 'Older runs stop if a machine was replaced while they waited to start.',
  },
  'update-replans-rest': {
    release: '0.5.0',
    before: 'Older runs stop if a machine was replaced while they waited for the next maintenance window.',
  },
  'asks-after-database-restore': {
    release: '0.6.0',
    before: "Older runs refuse the signal that Temporal's database was restored.",
  },
  'backup-always-assesses': {
    release: '0.6.0',
    before:
      'Older runs check nothing if retention waits or fails, and ignore the problems that a newer `aws` worker reports.',
  },
  'commit-requires-every-check': {
    release: '0.6.0',
    before:
      "Older runs can commit without a listed check, and time an application's canary by the clock alone.",
  },
  'deployments-start-in-batches': {
    release: '0.6.0',
    before: 'Older runs start all pods at once.',
  },
  'drill-without-aws': {
    release: '0.6.0',
    before: 'Older runs do not check applications that need AWS.',
  },
  'pool-watch-leaves-slow-joins': {
    release: '0.6.0',
    before: 'Older runs wait for a join however long it takes.',
  },
  'proof-delivers-key-again': {
    release: '0.6.0',
    before: "In older runs, a new border waits for the key until the proof's time limit.",
  },
  'questions-allow-scale-ups': {
    release: '0.6.0',
    before: 'Older runs keep scale-ups waiting while they ask a question.',
  },
  'records-release': {
    release: '0.6.0',
    before: "Older runs inspect only a confined starter's release, and do not record it in the memo.",
  },
  'resources-bound-to-zones': {
    release: '0.6.0',
    before: 'Older runs accept add-ons that were uploaded for another zone.',
  },
  'restore-revision-follows-clock': {
    release: '0.6.0',
    before: 'Older runs add a margin even if that puts the revision ahead of the clock.',
  },
  'slow-steps-allow-scale-ups': {
    release: '0.6.0',
    before: 'Older runs keep scale-ups waiting during a slow step.',
  },
  'update-falls-back': {
    release: '0.6.0',
    before: 'Older runs leave a director that does not come up, and its settings in the zone manifest.',
  },
  'update-waits-without-lock': {
    release: '0.6.0',
    before: 'Older runs keep the zone lock while they wait for workloads, and while they ask about them.',
  },
  'records-proven-machines': {
    release: '0.7.0',
    before: 'Older runs do not record in the zone manifest that a new director or border works.',
  },
  'records-restores': {
    release: '0.7.0',
    before: 'Older runs do not record a restore of etcd in the zone manifest.',
  },
  'watch-follows-state': {
    release: '0.7.0',
    before: 'Older runs of the zone watch replace one machine for each event, and give up after a failure.',
  },
  'border-falls-back': {
    release: '0.7.0',
    before:
      'Older runs leave the slot empty if the only border does not come up, and replace a missing border after the backup.',
  },
  'replacement-falls-back': {
    release: '0.7.0',
    before:
      'Older runs of a replacement keep the only border or director even if it does not come up with untried settings.',
  },
  'first-window-checks-restores': {
    release: '0.7.0',
    before: 'Older runs of an update begin in their first window even if etcd has been restored meanwhile.',
  },
  'checks-parent': {
    release: '0.7.0',
    before:
      "Older runs take every parent workflow for zonewright's, and refuse a hand-written input from it.",
  },
  'watches-the-cause': {
    release: '0.7.0',
    before: 'Older runs do not show the last check of a late wait, or a blocked child, in Current Details.',
  },
  'guards-resets': {
    release: '0.7.0',
    before: 'Older runs go on after a reset, and roll back if they come back after their end.',
  },
  'restored-run-keeps-changes': {
    release: '0.7.0',
    before: "Older runs roll back without a question if a step fails after a restore of Temporal's database.",
  },
  'guards-routes': {
    release: '0.7.0',
    before:
      'Older runs judge only the requests to the new pods of a rolled service, and send none themselves.',
  },
  'update-start-allows-scale-ups': {
    release: '0.7.0',
    before:
      'Older runs of an update keep scale-ups waiting during a backup, the changes in place, and the first director of a Kubernetes upgrade.',
  },
} as const satisfies Record<string, Patch>;

export type PatchId = keyof typeof PATCHES;

/** False in a run that passed this point before the patch existed. The first call that returns true adds a marker to the history. */
export const isPatched = (id: PatchId): boolean => patched(id);

/** Accepts the marker of a patch whose old branch has been removed. */
export function retirePatch(id: PatchId): true {
  deprecatePatch(id);
  return true;
}
