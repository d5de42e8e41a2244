/**
 * What disruption budgets say about a pod, as the API server reads them when it is asked to evict one
 * (`pkg/registry/core/pod/storage/eviction.go` of Kubernetes 1.36), and in its words.
 */
import { hasEnded, type PodView } from './pods.ts';

export interface LabelSelector {
  readonly matchLabels?: Readonly<Record<string, string>>;
  readonly matchExpressions?: readonly {
    readonly key: string;
    readonly operator: string;
    readonly values?: readonly string[];
  }[];
}

export interface BudgetView {
  /** `<namespace>/<name>` */
  readonly budget: string;
  /** Without one it counts no pod; an empty one counts all of its namespace. */
  readonly selector?: LabelSelector;
  readonly allowed: number;
  readonly healthy: number;
  readonly desired: number;
  /** `AlwaysAllow`: pods that are not ready may go, however few others there are. */
  readonly freesUnready: boolean;
  /** False while the controller has not yet counted for what the budget says now. */
  readonly counted: boolean;
  /** Why the controller cannot count. */
  readonly failure?: string;
}

const namespaceOf = (path: string): string => path.slice(0, path.indexOf('/'));
const nameOf = (path: string): string => path.slice(path.indexOf('/') + 1);

/** Budgets that count the pod. */
export const budgetsOf = (pod: PodView, budgets: readonly BudgetView[]): BudgetView[] =>
  budgets.filter(
    ({ budget, selector }) =>
      namespaceOf(budget) === namespaceOf(pod.pod) && selector !== undefined && selects(selector, pod.labels),
  );

/** Why an eviction of the pod would be refused now; `undefined` when its budgets let it go. */
export function refusedBy(pod: PodView, budgets: readonly BudgetView[]): string | undefined {
  if (hasEnded(pod) || pod.phase === 'Pending' || pod.endsBy !== undefined) return undefined;
  const [budget, ...others] = budgetsOf(pod, budgets);
  if (budget === undefined) return undefined;
  if (others.length > 0) return tooMany([budget, ...others]);
  const { desired, healthy, allowed, freesUnready, counted } = budget;
  if (!pod.ready && (freesUnready || (healthy >= desired && desired > 0))) return undefined;
  if (!counted)
    return `The disruption budget ${nameOf(budget.budget)} is still being processed by the server.`;
  return allowed > 0 ? undefined : needs(budget);
}

/** The API server says no more than that there are several, for ever. */
const tooMany = (budgets: readonly BudgetView[]): string =>
  `It has more than one disruption budget, with which nothing is evicted: ${budgets.map(({ budget }) => nameOf(budget)).join(', ')}`;

export const needs = ({
  budget,
  desired,
  healthy,
  failure,
}: Pick<BudgetView, 'budget' | 'desired' | 'healthy' | 'failure'>): string =>
  failure === undefined
    ? `The disruption budget ${nameOf(budget)} needs ${desired} healthy pods and has ${healthy} currently`
    : `The disruption budget ${nameOf(budget)} does not allow evicting pods currently because it failed sync: ${failure}`;

export function selects(selector: LabelSelector, labels: Readonly<Record<string, string>>): boolean {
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
        default:
          return false;
      }
    })
  );
}
