/** The files that `npm run mutate` mutates, their tests, and the reasons for the mutants that survive. */
import type { Target } from './target.ts';

const BACKUP_TESTS = [
  'domain/needed-backups',
  'domain/kept-backups',
  'domain/backup-problems',
  'domain/backup-coincidences',
];

const BOUNDARY = 'Matters only if two times agree to the millisecond, and either result is safe then.';

export const TARGETS: readonly Target[] = [
  // What is deleted: backups, stored documents, Kubernetes objects, machines and zones.
  {
    file: 'domain/etcd/retention.ts',
    tests: ['domain/etcd-retention', 'domain/backup-clocks', ...BACKUP_TESTS],
    except: ['count'],
    reasons: { 'keepByRules: first → true': 'Narrows a type: Map.groupBy makes no empty group.' },
  },
  { file: 'domain/etcd/retention-record.ts', tests: BACKUP_TESTS },
  {
    file: 'domain/etcd/assessment.ts',
    tests: BACKUP_TESTS,
    reasons: {
      'assessBackups: Date.parse(startedAt) <= now + CLOCK_TOLERANCE_MS → <': BOUNDARY,
      "newestBackupProblems: (newest?.startedAt ?? '') < lastProven.startedAt → <=": BOUNDARY,
      "unencryptedProblems: newest.startedAt < (encryption.since ?? '') → <=": BOUNDARY,
      'planDeletions: contentCheck → true': 'Narrows a type: each history has been checked.',
      'planDeletions: historyOf[one.backup] !== undefined → true':
        'It would mark all encrypted backups of an earlier cluster as doubtful, which can only keep more of them.',
    },
  },
  {
    file: 'domain/etcd/tracking.ts',
    tests: BACKUP_TESTS,
    reasons: {
      "withContentChecked: one.kind === 'loss' → true":
        "Only a key's finding has no history, and its history is never read.",
      'withLastProven: behindMs < BACKUP_TIME_LIMIT_MS → <=': BOUNDARY,
    },
  },
  {
    file: 'domain/etcd/acknowledgement.ts',
    tests: BACKUP_TESTS,
    reasons: {
      'withRestored: restored === undefined → false':
        'Narrows a type: the record keeps each history that a finding names.',
      'withRestored: active === undefined → false': 'Narrows a type: the record keeps the current history.',
      'withRealHistory: one.id > id → >=': "The current history's `currentUntil` is not read.",
      "withRealHistory: (one.currentUntil ?? '') > head.startedAt → >=": BOUNDARY,
      'withAcknowledgedByPin: newest > record.tracking.current → >=':
        'Makes the current history current again.',
    },
  },
  { file: 'domain/etcd/findings.ts', tests: BACKUP_TESTS },
  {
    file: 'domain/etcd/histories.ts',
    tests: BACKUP_TESTS,
    reasons: {
      'whyOtherHistory: a.startedAt <= b.startedAt → <': BOUNDARY,
      "withHistoryTracked: position.startedAt < (known?.head.startedAt ?? current?.since ?? '') → <=":
        BOUNDARY,
      'withZoneRestore: history.id < current.id → <=': 'The two histories differ here.',
      'withKnownHistory: history.id < current.id → <=': 'The two histories differ here.',
      'withZoneRestore: history.head.revision / 1_000 > Date.parse(current.head.startedAt) - HOUR → >=':
        BOUNDARY,
      'withKnownHistory: history.since > current.head.startedAt → >=': BOUNDARY,
      'withKnownHistory: aloneMs > TAKEOVER_MS → >=': BOUNDARY,
      'withKnownHistory: millisecondsBetween({ startedAt: current.since }, history.head) <= TAKEOVER_MS → <':
        BOUNDARY,
    },
  },
  {
    file: 'domain/etcd/key-changes.ts',
    tests: BACKUP_TESTS,
    reasons: {
      'withKeyTracked: previous === undefined → false': 'Narrows a type: there is no old key then either.',
    },
  },
  { file: 'domain/etcd/content-measures.ts', tests: BACKUP_TESTS },
  {
    file: 'domain/etcd/content-loss.ts',
    tests: BACKUP_TESTS,
    reasons: {
      'isSettled: millisecondsBetween({ startedAt: levelsSince }, after) > settlingTimeMs(measure) → >=':
        BOUNDARY,
      'withBackupChecked: awaitsContent → true': 'Readers treat false like a missing field.',
      'nextLastingNamespaces: seen.has(name) → false': 'Only saves work: the set has that name already.',
      'withLossesCured: count > (levels[measure]?.count ?? 0) → >=':
        "An equal count only renews the level's date, which nextLevels renews for the same backup.",
      'isEndOfBurst: millisecondsBetween({ startedAt: since }, after) >= DAY → >': BOUNDARY,
      'isEndOfBurst: millisecondsBetween(one, before) <= BURST_MS → <': BOUNDARY,
      'hadLasted: millisecondsBetween({ startedAt: since }, before) >= DAY → >': BOUNDARY,
      'hadLasted: millisecondsBetween(one, before) <= BURST_MS → <': BOUNDARY,
      'backupsBeforeDecline: now - Date.parse(at) < BURST_KEPT_MS → <=': BOUNDARY,
      'isCuredBy: backup.startedAt <= at → <': BOUNDARY,
      'nextLevels: millisecondsBetween({ startedAt: at }, after) > LEVEL_LIFETIME_MS → >=': BOUNDARY,
      'settledCount: lowest <= level → false': 'Only saves work.',
      'settledCount: lowest <= level → <': 'Only saves work.',
      'settledCount: millisecondsBetween(one, after) >= settlingTimeMs(measure) → >': BOUNDARY,
      'backupsBeforeDecline: now - Date.parse(at) > LEVEL_LIFETIME_MS → >=': BOUNDARY,
    },
  },
  {
    file: 'domain/etcd/proof.ts',
    tests: ['domain/proof-verdict', 'domain/backup-canary', 'domain/proof-checks'],
  },
  {
    file: 'domain/etcd/catalogue.ts',
    tests: [
      'domain/backup-problems',
      'domain/backup-coincidences',
      'domain/backup-clocks',
      'domain/proof-checks',
    ],
  },
  {
    file: 'domain/etcd/backup-times.ts',
    tests: ['domain/backup-clocks', 'domain/backup-dates'],
    reasons: {
      'isConfirmed: one → true':
        'Narrows a type: isBackdated asks only about a backup with a revision, of the same cluster as a backup with a claim.',
      'backupStartTime: voted < backup.storedAt → true':
        'Saves a search: voted is never after storedAt, and if they are equal, both branches give that date.',
      'backupStartTime: voted < backup.storedAt → <=':
        'If the dates are equal, both branches give that date.',
    },
  },
  { file: 'domain/store/pruning.ts', tests: ['domain/store-pruning'] },
  { file: 'domain/operations/terminated.ts', tests: ['domain/removal-refusals'] },
  { file: 'workflows/environment/clean-up.ts', tests: ['domain/removal-refusals'], only: ['worksOnNoZone'] },
  { file: 'planning/images/catalog.ts', tests: ['planning/image-cleanup'], only: ['imagesToGarbageCollect'] },
  {
    file: 'domain/applications/bundle.ts',
    tests: ['domain/obsolete-objects'],
    only: ['hasFixedData', 'isFilledAtRunTime', 'isBuiltIn', 'isNeverDeleted', 'isMarkedToKeep'],
  },
  {
    file: 'domain/applications/deletion.ts',
    tests: ['domain/application-deletion', 'activities/application-pruning'],
  },
  {
    file: 'domain/applications/references.ts',
    tests: ['domain/application-deletion'],
    only: ['needsIn'],
  },
  { file: 'domain/zone/kubernetes/resource-changes.ts', tests: ['domain/obsolete-objects'] },
  {
    file: 'activities/application/pruning.ts',
    tests: ['activities/application-pruning'],
    reasons: {
      'readUnlisted: refs.length === 0 → false': 'Only saves a request.',
      "withReasonsToStay: kind === 'PriorityClass' → true":
        'Only saves listing other namespaces, whose objects cannot need this one.',
      "withReasonsToStay: type.kind === 'Pod' → false":
        'Only saves listing the pods of ReplicaSets, which are left out later too.',
    },
  },
  {
    file: 'domain/autoscaling/scale-down.ts',
    tests: ['domain/autoscaling', 'domain/scale-down'],
    reasons: {
      'planScaleDown: candidates.length === 0 → false': 'Only saves time.',
      'planScaleDown: blocksGrowth → true': 'Readers treat false like a missing field.',
    },
  },
  {
    file: 'domain/autoscaling/decisions.ts',
    tests: ['domain/autoscaling', 'domain/scale-down'],
    except: ['nextJoin', 'JOIN_BACKOFF'],
  },
  {
    file: 'activities/autoscaling/removal-checks.ts',
    tests: ['activities/pod-needs', 'activities/removal-checks'],
    reasons: {
      'whyPodKeepsNode: view.service → true':
        'Narrows a type: a pod without a service would have to require the placement label of a service named "undefined".',
    },
  },
  {
    file: 'activities/cloud/kubernetes/persistent-volumes.ts',
    tests: ['activities/pod-needs', 'activities/removal-checks', 'domain/node-data'],
  },
  {
    file: 'domain/zone/kubernetes/pods.ts',
    tests: ['domain/drain', 'activities/removal-checks'],
    only: ['isPodFinished', 'needsEviction'],
  },
  {
    file: 'domain/zone/kubernetes/disruption-budgets.ts',
    tests: ['domain/drain', 'domain/disruption-budgets'],
    reasons: {
      'selectorMatches: value !== undefined → true':
        'Narrows a type: the values of In never include undefined.',
      'selectorMatches: value === undefined → false':
        'Narrows a type: the values of NotIn never include undefined.',
    },
  },
  {
    file: 'domain/plans/node/remove.ts',
    tests: ['domain/zone-join', 'domain/director-steps', 'domain/removal-refusals'],
    reasons: {
      'planMachineRemoval: role === undefined → false':
        'Narrows a type: without a role there is no slot either.',
      'planMachineRemoval: slot === undefined → false':
        'Narrows a type: without a slot there is no role either.',
      'assertPoolMayShrink: pool → true': 'Narrows a type: poolScales is false without a pool.',
    },
  },
  {
    file: 'domain/etcd/quorum.ts',
    tests: ['domain/quorum', 'domain/replacement-limits'],
    except: ['unhealthySuffix', 'memberLabel', 'projectLearner', 'projectPromotion', 'unfinished'],
    reasons: { "obstacles: 'id' in change → true": 'Narrows a type: a missing id reads as undefined.' },
  },
  {
    file: 'domain/zone/automation/repairs.ts',
    tests: ['domain/zone-watch'],
    reasons: {
      "ROLE_ORDER: without 'border'": 'A role that is not listed has the index -1, and still comes first.',
    },
  },
  {
    file: 'domain/zone/automation/repair-steps.ts',
    tests: ['domain/zone-watch'],
    reasons: {
      'restoreOrWait: isDown(one) → true':
        'A machine that is not back from its restart is down whatever the number of sources.',
      'restoreOrWait: memory.restoredAt !== undefined → true':
        'Narrows a type: a missing time parses as NaN.',
    },
  },
  { file: 'domain/zone/automation/repair-attempts.ts', tests: ['domain/zone-watch'] },
  {
    file: 'domain/zone/state/down-machines.ts',
    tests: ['domain/down-machines', 'domain/zone-watch', 'domain/lasting-facts'],
  },
  {
    file: 'domain/zone/state/witnesses.ts',
    tests: ['domain/zone-watch', 'domain/replacement-limits'],
    only: ['outageReason'],
  },
  {
    file: 'domain/zone/state/control-plane.ts',
    tests: ['domain/restore-recovery', 'domain/removal-refusals'],
    only: ['isDataLost', 'lostOnlyDirector'],
  },
  {
    file: 'domain/plans/etcd/restore-checks.ts',
    tests: ['domain/restore-recovery', 'domain/etcd-restore', 'domain/removal-refusals'],
  },
  {
    file: 'workers/cluster-restore/steps.ts',
    tests: ['workers/cluster-restore-steps'],
    only: ['restoreOnNode', 'undoOnNode'],
  },
  {
    file: 'domain/plans/zone/destroy.ts',
    tests: ['domain/zone-manifest', 'domain/pool-bounds', 'domain/removal-refusals'],
    reasons: {
      'nextResourcesToDelete: layer.some → every':
        'planDestroy makes no empty layer, and none that mixes implicit and explicit deletions.',
    },
  },
  { file: 'domain/plans/zone/wipe.ts', tests: ['domain/removal-refusals'] },
  { file: 'domain/environment.ts', tests: ['domain/removal-refusals'] },
  { file: 'domain/resources/undo-protections.ts', tests: ['domain/removal-refusals'] },
  { file: 'clients/control-plane/down-refusals.ts', tests: ['clients/down-refusals'] },

  // What is committed.
  { file: 'domain/services/state/committed.ts', tests: ['domain/committed-versions'] },
  { file: 'domain/store/migrations/services.ts', tests: ['domain/committed-versions'] },
  {
    file: 'domain/services/state/restored.ts',
    tests: ['domain/restored-services', 'domain/committed-versions'],
    reasons: {
      'splitForCommittedVersion: one.first > committed.first → >=':
        'Two running generations never begin at the same instance number.',
    },
  },
  {
    file: 'domain/services/health/error-rates.ts',
    tests: ['domain/release-health', 'domain/roll-guards'],
    reasons: {
      'errorRateProblem: bound(next, -1) <= Math.max(overall, lately) + threshold / 100 → <':
        'Differs only if a statistical estimate equals the limit to the last bit, where either verdict is right.',
    },
  },
  {
    file: 'domain/services/health/instance-changes.ts',
    tests: ['domain/release-health', 'domain/roll-guards'],
  },

  // Which operation may change a zone.
  {
    file: 'domain/lock/fence.ts',
    tests: ['domain/leases', 'domain/lock-joins', 'domain/lock-urgency', 'domain/fencing'],
  },
  {
    file: 'domain/lock/epoch.ts',
    tests: ['domain/leases', 'domain/fencing'],
    reasons: {
      'staleEpochReason: zone.adopted !== undefined → true':
        'Narrows a type: no date is less than undefined.',
    },
  },
  {
    file: 'domain/lock/scope.ts',
    tests: ['domain/leases', 'domain/lock-joins', 'domain/waiting-list', 'domain/fencing'],
    reasons: { "isScaleUp: 'scaleUp' in input → true": 'Narrows a type: a missing scaleUp is undefined.' },
  },
  {
    file: 'domain/lock/leases.ts',
    tests: [
      'domain/leases',
      'domain/lock-joins',
      'domain/lock-urgency',
      'domain/waiting-list',
      'domain/fencing',
    ],
    reasons: {
      'withScaleUps: false → true': 'Without an earlier change, the time alone decides.',
      'admitPassingRepair: one.repairs → true':
        'Only saves work: at least one holder is running, and mayPass lets only a repair pass it.',
      'admitPassingRepair: holdsLock(holding, one) → false':
        'A repair that holds the lock would need its own agreement to pass, and a request never asks itself.',
      'admitPassingRepair: holding.holders.some → every':
        'A held lock has holders, and either all of them have a turn or none has.',
    },
  },
  {
    file: 'domain/lock/precedence.ts',
    tests: ['domain/lock-urgency', 'domain/lock-joins', 'domain/fencing'],
    reasons: {
      'HOLDER_KIND_BY_TYPE: without EtcdRestore':
        'The column of a restore has the same rules as that of any other change.',
      'TEN_MINUTES: without preempts': 'shouldPreempt waits ten minutes unless a rule says otherwise.',
      'PASSES_OR_TEN: without preempts': 'shouldPreempt waits ten minutes unless a rule says otherwise.',
    },
  },
  {
    file: 'domain/lock/urgency.ts',
    tests: ['domain/lock-urgency', 'domain/fencing'],
    reasons: {
      "urgencyOf: 'urgent' in input → true": 'Narrows a type: a missing urgent is not true.',
      'urgencyOf: restart → true': 'Readers treat an undefined isRestart like a missing field.',
      'urgencyOf: repair.isNeeded → true': 'Readers treat an undefined isNeeded like a missing field.',
      "urgencyOf: type === 'NodeReplace' → true":
        'Only the input of NodeReplace can have both urgent and machine.',
      'shouldPreempt: child → false':
        'A wait for a child operation has no deadline, so the check of until has already left it out.',
    },
  },

  // What a user, a pipeline or a border may do.
  {
    file: 'domain/approvals/changeable-fields.ts',
    tests: ['domain/confinement', 'domain/confined-releases', 'domain/confined-fields'],
    reasons: {
      "KINDS: type === 'ClusterIP' → true": 'A Service of another type is judged by EXPOSED_SERVICE.',
      "isExposedService: object.kind === 'Service' → true":
        'No other changeable kind has spec.type or spec.externalIPs.',
    },
  },
  {
    file: 'domain/approvals/protected-changes.ts',
    tests: ['domain/confinement', 'domain/confined-releases', 'domain/confined-fields'],
  },
  { file: 'domain/approvals/confined-objects.ts', tests: ['domain/confined-releases', 'domain/confinement'] },
  {
    file: 'domain/approvals/confined-release.ts',
    tests: ['domain/confined-releases', 'domain/confinement'],
    reasons: {
      'reachOfSpec: committed.from → true':
        'Narrows a type: a service that gains "from" has already changed a protected setting.',
      'reachOfSpec: wanted.from → true':
        'Narrows a type: a service that loses "from" has already changed a protected setting.',
    },
  },
  {
    file: 'domain/approvals/decisions.ts',
    tests: ['domain/approval-policy', 'domain/confined-releases', 'domain/user-rights'],
    except: ['whoMay'],
  },
  {
    file: 'domain/approvals/permissions.ts',
    tests: ['domain/approval-policy', 'domain/confined-releases', 'domain/user-rights', 'domain/identities'],
    except: ['describePermissions', 'describeRule'],
  },
  { file: 'domain/approvals/scope.ts', tests: ['domain/approval-policy', 'domain/user-rights'] },
  {
    file: 'domain/approvals/same-person.ts',
    tests: ['domain/approval-policy', 'domain/confined-releases', 'domain/signed-requests'],
  },
  { file: 'domain/approvals/proof.ts', tests: ['domain/signed-requests'], except: ['text'] },
  { file: 'domain/approvals/proof-store.ts', tests: ['domain/signed-requests'] },
  {
    file: 'domain/access.ts',
    tests: ['domain/signed-requests', 'domain/identities'],
    only: ['personWithArn'],
  },
  { file: 'domain/users/rights.ts', tests: ['domain/user-rights'] },
  {
    file: 'clients/slack/policy.ts',
    tests: ['clients/slack/policy-rules'],
    except: ['readSlackPolicy', 'types', 'permissionRefusal'],
    reasons: {
      'isDestructive: typeNames.includes(type) → true':
        'Every command starts a known type. Only the tests of the bot, which need Temporal, start another: ToyZone.',
    },
  },
  { file: 'workers/zone-proxy/calls.ts', tests: ['workers/border-calls'] },
  { file: 'workers/zone-proxy/users/tokens.ts', tests: ['workers/user-tokens'] },
  { file: 'activities/pki/sts-identity.ts', tests: ['workers/user-tokens'], only: ['isBoundToText'] },
  {
    file: 'workers/zone-proxy/users/calls.ts',
    tests: ['workers/user-calls'],
    reasons: {
      "inNamespace: 'identity' in request → true":
        'The encoder drops an identity that the type of the request does not have.',
    },
  },
  { file: 'workers/zone-proxy/users/starts.ts', tests: ['workers/user-calls'] },
  {
    file: 'workers/zone-proxy/users/runs.ts',
    tests: ['workers/user-calls'],
    reasons: {
      'checkRead: execution → true':
        'Narrows a type: without an execution, Temporal has already refused describeWorkflow.',
    },
  },
  { file: 'workers/zone-proxy/users/schedules.ts', tests: ['workers/user-calls'] },
  { file: 'workers/zone-proxy/users/refusal.ts', tests: ['workers/user-calls'] },
  { file: 'workers/zone-proxy/users/user-call.ts', tests: ['workers/user-calls'], only: ['factsOf'] },
  {
    file: 'workers/zone-proxy/users/ui.ts',
    tests: ['workers/user-calls'],
    except: ['PASSED_HEADERS', 'fetchUiPage'],
  },
];
