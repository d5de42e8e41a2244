/** Drain scenarios: the pods on a node, and the expected state of each after one drain attempt. */
import type { V1PodDisruptionBudgetSpec, V1PodDisruptionBudgetStatus } from '@kubernetes/client-node';

export interface PodOptions {
  readonly labels?: Readonly<Record<string, string>>;
  /** Kind of the pod's controller. Default: `ReplicaSet`. An empty string means no controller. */
  readonly controller?: string;
  readonly phase?: string;
  readonly ready?: boolean;
  readonly graceSeconds?: number;
  readonly finalizers?: readonly string[];
  readonly annotations?: Readonly<Record<string, string>>;
  readonly emptyDir?: true;
  readonly claim?: string;
  /** The pod is already terminating when the drain starts. */
  readonly ending?: true;
}

export interface BudgetOptions {
  readonly spec?: Partial<V1PodDisruptionBudgetSpec>;
  /** The status that the disruption controller would write. Default: one healthy pod, one required. */
  readonly status?: Partial<V1PodDisruptionBudgetStatus>;
}

/** `ending`: in its grace period. `untouched`: ignored by the drain. Any other text: why the eviction is blocked. */
export type PodOutcome = 'gone' | 'ending' | 'untouched' | (string & {});

export interface DrainCase {
  readonly when: string;
  readonly pods: Readonly<Record<string, PodOptions>>;
  readonly budgets?: Readonly<Record<string, BudgetOptions>>;
  readonly skipBudgets?: true;
  readonly cordonedAt?: string;
  readonly namespace?: 'is being deleted';
  readonly then: Readonly<Record<string, PodOutcome>>;
  /** Only the API server knows this outcome, so the plan cannot predict it. */
  readonly unforeseen?: true;
}

const BLOCKED_BY_BUDGET = 'The disruption budget b needs 1 healthy pods and has 1 currently';
const SEVERAL_BUDGETS = 'It has more than one disruption budget, so it cannot be evicted: a, b';
const ALWAYS_ALLOW = { spec: { unhealthyPodEvictionPolicy: 'AlwaysAllow' } };

export const DRAIN_CASES: readonly DrainCase[] = [
  { when: 'a pod has a controller', pods: { web: {} }, then: { web: 'gone' } },
  { when: 'a pod has no controller', pods: { lone: { controller: '' } }, then: { lone: 'gone' } },
  { when: 'a pod has local data', pods: { web: { emptyDir: true } }, then: { web: 'gone' } },
  {
    when: 'a pod belongs to a DaemonSet',
    pods: { log: { controller: 'DaemonSet' } },
    then: { log: 'untouched' },
  },
  {
    when: 'a pod is a static pod',
    pods: { static: { controller: '', annotations: { 'kubernetes.io/config.mirror': 'x' } } },
    then: { static: 'untouched' },
  },
  {
    when: 'pods have succeeded or failed',
    pods: { done: { phase: 'Succeeded' }, broken: { phase: 'Failed', controller: '' } },
    then: { done: 'untouched', broken: 'untouched' },
  },
  {
    when: 'a pod was scheduled after the cordon, and so would return',
    pods: { stubborn: {} },
    cordonedAt: '2020-01-01T00:00:00.000Z',
    then: { stubborn: 'untouched' },
  },

  // Termination.
  {
    when: 'a pod has a ten-minute grace period',
    pods: { slow: { graceSeconds: 600 } },
    then: { slow: 'ending' },
  },
  {
    when: 'a pod is already terminating',
    pods: { slow: { graceSeconds: 600, ending: true } },
    then: { slow: 'ending' },
  },
  {
    when: 'a pod has a finalizer',
    pods: { held: { finalizers: ['example.net/reporter'] } },
    then: { held: 'ending' },
  },
  {
    when: 'a finalizer holds a failed pod',
    pods: { held: { finalizers: ['example.net/reporter'], phase: 'Failed', ending: true } },
    then: { held: 'untouched' },
  },
  {
    when: 'budgets are skipped and a pod has a ten-minute grace period',
    pods: { slow: { graceSeconds: 600 } },
    budgets: { b: {} },
    skipBudgets: true,
    then: { slow: 'ending' },
  },

  // One budget.
  {
    when: 'the budget allows one disruption',
    pods: { web: {} },
    budgets: { b: { status: { disruptionsAllowed: 1 } } },
    then: { web: 'gone' },
  },
  {
    when: 'the budget allows no disruption',
    pods: { web: {} },
    budgets: { b: {} },
    then: { web: BLOCKED_BY_BUDGET },
  },
  {
    when: 'the budget blocks one pod and does not select another',
    pods: { web: {}, free: { labels: { app: 'free' } } },
    budgets: { b: {} },
    then: { web: BLOCKED_BY_BUDGET, free: 'gone' },
  },
  {
    when: 'the budget is skipped',
    pods: { web: {} },
    budgets: { b: {} },
    skipBudgets: true,
    then: { web: 'gone' },
  },
  {
    when: "the budget's status is out of date",
    pods: { web: {} },
    budgets: { b: { status: { observedGeneration: 0, disruptionsAllowed: 1 } } },
    then: { web: 'The disruption budget b is still being processed by the server.' },
  },
  {
    when: 'the budget failed to sync',
    pods: { web: {} },
    budgets: {
      b: {
        status: {
          conditions: [
            {
              type: 'DisruptionAllowed',
              status: 'False',
              reason: 'SyncFailed',
              message: 'found no controllers for pod "web"',
              lastTransitionTime: new Date(),
            },
          ],
        },
      },
    },
    then: {
      web: 'The disruption budget b does not allow evicting pods currently because it failed sync: found no controllers for pod "web"',
    },
  },
  {
    when: 'the budget selects all pods',
    pods: { web: {} },
    budgets: { b: { spec: { selector: {} } } },
    then: { web: BLOCKED_BY_BUDGET },
  },
  {
    when: 'the budget selects by expressions',
    pods: { web: {}, db: { labels: { app: 'db' } } },
    budgets: {
      b: { spec: { selector: { matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['db'] }] } } },
    },
    then: { web: BLOCKED_BY_BUDGET, db: 'gone' },
  },

  // Pods that are not ready.
  {
    when: 'a pod is not ready and the budget always allows evicting unhealthy pods',
    pods: { web: { ready: false } },
    budgets: { b: ALWAYS_ALLOW },
    then: { web: 'gone' },
  },
  {
    when: 'a pod is ready and the budget always allows evicting unhealthy pods',
    pods: { web: {} },
    budgets: { b: ALWAYS_ALLOW },
    then: { web: BLOCKED_BY_BUDGET },
  },
  {
    when: 'a pod is not ready and enough other pods are healthy',
    pods: { web: { ready: false } },
    budgets: { b: {} },
    then: { web: 'gone' },
  },
  {
    when: 'a pod is not ready and too few other pods are healthy',
    pods: { web: { ready: false } },
    budgets: { b: { status: { currentHealthy: 0 } } },
    then: { web: 'The disruption budget b needs 1 healthy pods and has 0 currently' },
  },
  {
    when: 'a pod is pending',
    pods: { web: { phase: 'Pending', ready: false } },
    budgets: { a: {}, b: {} },
    then: { web: 'gone' },
  },

  // Several budgets.
  {
    when: 'two budgets select a pod and both allow a disruption',
    pods: { web: {}, free: { labels: { app: 'free' } } },
    budgets: { a: { status: { disruptionsAllowed: 1 } }, b: { status: { disruptionsAllowed: 1 } } },
    then: { web: SEVERAL_BUDGETS, free: 'gone' },
  },
  {
    when: 'two budgets select a pod that is not ready',
    pods: { web: { ready: false } },
    budgets: { a: ALWAYS_ALLOW, b: ALWAYS_ALLOW },
    then: { web: SEVERAL_BUDGETS },
  },
  {
    when: 'two budgets select a pod and budgets are skipped',
    pods: { web: {} },
    budgets: { a: {}, b: {} },
    skipBudgets: true,
    then: { web: 'gone' },
  },

  // Outcomes that only the API server knows.
  {
    when: 'an admission policy denies the eviction',
    pods: { protected: {}, free: {} },
    unforeseen: true,
    then: { protected: 'it is protected', free: 'gone' },
  },
  {
    when: 'an admission policy denies the eviction but budgets are skipped',
    pods: { protected: {} },
    skipBudgets: true,
    then: { protected: 'gone' },
  },
  {
    when: "the pod's namespace is being deleted",
    pods: { web: {} },
    namespace: 'is being deleted',
    unforeseen: true,
    then: { web: 'is being terminated' },
  },
];
