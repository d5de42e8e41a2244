/**
 * Evaluates PodDisruptionBudgets the way the API server does for an eviction, with the same messages
 * (`pkg/registry/core/pod/storage/eviction.go` in Kubernetes 1.36).
 */
import { isPodFinished, type PodView } from './pods.ts';

export interface LabelSelector {
  readonly matchLabels?: Readonly<Record<string, string>>;
  readonly matchExpressions?: readonly {
    readonly key: string;
    readonly operator: string;
    readonly values?: readonly string[];
  }[];
}

export interface DisruptionBudgetView {
  /** `<namespace>/<name>` */
  readonly budget: string;
  /** A missing selector matches no pods. An empty one matches all pods in the namespace. */
  readonly selector?: LabelSelector;
  readonly allowed: number;
  readonly healthy: number;
  readonly desired: number;
  /** Set for `maxUnavailable: 0` and `minAvailable: 100%`, which more pods cannot satisfy. */
  readonly needsAll?: true;
  /** True for `unhealthyPodEvictionPolicy: AlwaysAllow`: unready pods can always be evicted. */
  readonly freesUnready: boolean;
  /** Whether the PodDisruptionBudget's status is up to date with its current spec. */
  readonly counted: boolean;
  /** The error that the disruption controller reported, if it failed to compute the budget's status. */
  readonly failure?: string;
}

const namespaceOf = (path: string): string => path.slice(0, path.indexOf('/'));
const nameOf = (path: string): string => path.slice(path.indexOf('/') + 1);

/** The budgets whose selectors match the pod. */
export const budgetsMatchingPod = (
  pod: PodView,
  budgets: readonly DisruptionBudgetView[],
): DisruptionBudgetView[] =>
  budgets.filter(
    ({ budget, selector }) =>
      namespaceOf(budget) === namespaceOf(pod.pod) &&
      selector !== undefined &&
      selectorMatches(selector, pod.labels),
  );

/** Why an eviction of the pod would be refused now, or `undefined` if its budgets allow it. */
export function evictionRefusal(pod: PodView, budgets: readonly DisruptionBudgetView[]): string | undefined {
  if (isPodFinished(pod) || pod.phase === 'Pending' || pod.endsBy !== undefined) return undefined;
  const [budget, ...others] = budgetsMatchingPod(pod, budgets);
  if (budget === undefined) return undefined;
  if (others.length > 0) return multipleBudgetsText([budget, ...others]);
  const { desired, healthy, allowed, freesUnready, counted } = budget;
  if (!pod.ready && (freesUnready || (healthy >= desired && desired > 0))) return undefined;
  if (!counted)
    return `The disruption budget ${nameOf(budget.budget)} is still being processed by the server.`;
  return allowed > 0 ? undefined : whyBudgetBlocksEviction(budget);
}

/** The message for a pod with several budgets. The API server refuses to evict it, but does not name the budgets. */
const multipleBudgetsText = (budgets: readonly DisruptionBudgetView[]): string =>
  `It has more than one disruption budget, so it cannot be evicted: ${budgets.map(({ budget }) => nameOf(budget)).join(', ')}`;

export const whyBudgetBlocksEviction = ({
  budget,
  desired,
  healthy,
  failure,
}: Pick<DisruptionBudgetView, 'budget' | 'desired' | 'healthy' | 'failure'>): string =>
  failure === undefined
    ? `The disruption budget ${nameOf(budget)} needs ${desired} healthy pods and has ${healthy} currently`
    : `The disruption budget ${nameOf(budget)} does not allow evicting pods currently because it failed sync: ${failure}`;

export function selectorMatches(selector: LabelSelector, labels: Readonly<Record<string, string>>): boolean {
  const { matchLabels = {}, matchExpressions = [] } = selector;
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values = [] }) => {
      const value = labels[key];
      switch (operator) {
        case 'In':
          return value !== undefined && values.includes(value);
        case 'NotIn':
          return value === undefined || !values.includes(value);
        case 'Exists':
          return value !== undefined;
        case 'DoesNotExist':
          return value === undefined;
        case 'Gt':
          return Number(value) > Number(values[0]);
        case 'Lt':
          return Number(value) < Number(values[0]);
        default:
          return false;
      }
    })
  );
}
