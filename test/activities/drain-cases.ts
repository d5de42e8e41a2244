/** What may lie on a node when it is drained, and what becomes of each pod after one attempt. */
import type { V1PodDisruptionBudgetSpec, V1PodDisruptionBudgetStatus } from '@kubernetes/client-node';

export interface PodWish {
  readonly labels?: Readonly<Record<string, string>>;
  /** Kind of its controller; `ReplicaSet` without it, none where it is empty. */
  readonly controller?: string;
  readonly phase?: string;
  readonly ready?: boolean;
  readonly graceSeconds?: number;
  readonly finalizers?: readonly string[];
  readonly annotations?: Readonly<Record<string, string>>;
  readonly emptyDir?: true;
  readonly claim?: string;
  /** Asked to end before. */
  readonly ending?: true;
}

export interface BudgetWish {
  readonly spec?: Partial<V1PodDisruptionBudgetSpec>;
  /** What the controller would have counted: one healthy pod, one needed, without it. */
  readonly status?: Partial<V1PodDisruptionBudgetStatus>;
}

/** `gone`, `ending` within its time, `untouched`: it has not to go; anything else is why it stays. */
export type Fate = 'gone' | 'ending' | 'untouched' | (string & {});

export interface DrainCase {
  readonly when: string;
  readonly pods: Readonly<Record<string, PodWish>>;
  readonly budgets?: Readonly<Record<string, BudgetWish>>;
  readonly skipBudgets?: true;
  readonly cordonedAt?: string;
  readonly namespace?: 'is being deleted';
  readonly then: Readonly<Record<string, Fate>>;
  /** What only the API server can know is in no plan. */
  readonly unforeseen?: true;
}

const NEEDS = 'The disruption budget b needs 1 healthy pods and has 1 currently';
const SEVERAL = 'It has more than one disruption budget, with which nothing is evicted: a, b';
const AT_ONCE = { spec: { unhealthyPodEvictionPolicy: 'AlwaysAllow' } };

export const DRAIN_CASES: readonly DrainCase[] = [
  { when: 'its controller makes it anew', pods: { web: {} }, then: { web: 'gone' } },
  { when: 'nobody makes it anew', pods: { lone: { controller: '' } }, then: { lone: 'gone' } },
  { when: 'it has local data', pods: { web: { emptyDir: true } }, then: { web: 'gone' } },
  { when: 'it is of a DaemonSet', pods: { log: { controller: 'DaemonSet' } }, then: { log: 'untouched' } },
  {
    when: 'the kubelet made it',
    pods: { static: { controller: '', annotations: { 'kubernetes.io/config.mirror': 'x' } } },
    then: { static: 'untouched' },
  },
  {
    when: 'they have ended',
    pods: { done: { phase: 'Succeeded' }, broken: { phase: 'Failed', controller: '' } },
    then: { done: 'untouched', broken: 'untouched' },
  },
  {
    when: 'it came to a node that takes no pods, and would come again',
    pods: { stubborn: {} },
    cordonedAt: '2020-01-01T00:00:00.000Z',
    then: { stubborn: 'untouched' },
  },

  // Time to end.
  { when: 'it may take ten minutes', pods: { slow: { graceSeconds: 600 } }, then: { slow: 'ending' } },
  {
    when: 'it was asked to end before',
    pods: { slow: { graceSeconds: 600, ending: true } },
    then: { slow: 'ending' },
  },
  {
    when: 'a finalizer holds it',
    pods: { held: { finalizers: ['example.net/reporter'] } },
    then: { held: 'ending' },
  },
  {
    when: 'a finalizer holds what has ended',
    pods: { held: { finalizers: ['example.net/reporter'], phase: 'Failed', ending: true } },
    then: { held: 'untouched' },
  },
  {
    when: 'budgets are skipped, and it may take ten minutes',
    pods: { slow: { graceSeconds: 600 } },
    budgets: { b: {} },
    skipBudgets: true,
    then: { slow: 'ending' },
  },

  // One budget.
  {
    when: 'its budget lets one go',
    pods: { web: {} },
    budgets: { b: { status: { disruptionsAllowed: 1 } } },
    then: { web: 'gone' },
  },
  { when: 'its budget lets none go', pods: { web: {} }, budgets: { b: {} }, then: { web: NEEDS } },
  {
    when: 'its budget lets none go, and another has none',
    pods: { web: {}, free: { labels: { app: 'free' } } },
    budgets: { b: {} },
    then: { web: NEEDS, free: 'gone' },
  },
  {
    when: 'its budget is skipped',
    pods: { web: {} },
    budgets: { b: {} },
    skipBudgets: true,
    then: { web: 'gone' },
  },
  {
    when: 'its budget was changed a moment ago',
    pods: { web: {} },
    budgets: { b: { status: { observedGeneration: 0, disruptionsAllowed: 1 } } },
    then: { web: 'The disruption budget b is still being processed by the server.' },
  },
  {
    when: 'its budget cannot be counted',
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
    when: 'its budget selects all pods',
    pods: { web: {} },
    budgets: { b: { spec: { selector: {} } } },
    then: { web: NEEDS },
  },
  {
    when: 'its budget selects by expressions',
    pods: { web: {}, db: { labels: { app: 'db' } } },
    budgets: {
      b: { spec: { selector: { matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['db'] }] } } },
    },
    then: { web: NEEDS, db: 'gone' },
  },

  // Pods that are not ready.
  {
    when: 'it crashes, and its budget frees what is not ready',
    pods: { web: { ready: false } },
    budgets: { b: AT_ONCE },
    then: { web: 'gone' },
  },
  {
    when: 'it is ready, and its budget frees what is not',
    pods: { web: {} },
    budgets: { b: AT_ONCE },
    then: { web: NEEDS },
  },
  {
    when: 'it crashes, and enough others are healthy',
    pods: { web: { ready: false } },
    budgets: { b: {} },
    then: { web: 'gone' },
  },
  {
    when: 'it crashes, and too few others are healthy',
    pods: { web: { ready: false } },
    budgets: { b: { status: { currentHealthy: 0 } } },
    then: { web: 'The disruption budget b needs 1 healthy pods and has 0 currently' },
  },
  {
    when: 'it has not started',
    pods: { web: { phase: 'Pending', ready: false } },
    budgets: { a: {}, b: {} },
    then: { web: 'gone' },
  },

  // Several budgets.
  {
    when: 'two budgets count it, which would both let it go',
    pods: { web: {}, free: { labels: { app: 'free' } } },
    budgets: { a: { status: { disruptionsAllowed: 1 } }, b: { status: { disruptionsAllowed: 1 } } },
    then: { web: SEVERAL, free: 'gone' },
  },
  {
    when: 'two budgets count it, and it crashes',
    pods: { web: { ready: false } },
    budgets: { a: AT_ONCE, b: AT_ONCE },
    then: { web: SEVERAL },
  },
  {
    when: 'two budgets count it, and they are skipped',
    pods: { web: {} },
    budgets: { a: {}, b: {} },
    skipBudgets: true,
    then: { web: 'gone' },
  },

  // What only the API server knows.
  {
    when: 'a policy of the cluster protects it',
    pods: { protected: {}, free: {} },
    unforeseen: true,
    then: { protected: 'it is protected', free: 'gone' },
  },
  {
    when: 'a policy of the cluster protects it from evictions, and it is deleted',
    pods: { protected: {} },
    skipBudgets: true,
    then: { protected: 'gone' },
  },
  {
    when: 'its namespace is being deleted',
    pods: { web: {} },
    namespace: 'is being deleted',
    unforeseen: true,
    then: { web: 'is being terminated' },
  },
];
