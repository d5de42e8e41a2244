/** Clients of 0.4.0 and earlier plan the change of a service as if its last roll had been committed. */
import { ZonewrightError } from '../errors.ts';
import type { ApplyRequest } from '../plans/service/apply.ts';

type State = Pick<ApplyRequest, 'ground' | 'running'>;

/** Returns the plan that an older client computes if that plan has the approved hash, and the current plan otherwise. */
export function planLikeTheClient<Plan extends { readonly hash: string }>(
  { approvedPlan }: { readonly approvedPlan?: string | undefined },
  { ground, running }: State,
  planFrom: (state: State) => Plan,
): Plan {
  const plan = planFrom({ ground, running });
  if (approvedPlan === undefined || approvedPlan === plan.hash) return plan;
  const recorded = withEach(ground.recorded, { committed: undefined });
  try {
    const earlier = planFrom({
      ground: { ...ground, recorded },
      running: withEach(running, { hasDeregisteredInstances: undefined }),
    });
    return earlier.hash === approvedPlan ? earlier : plan;
  } catch (error) {
    if (error instanceof ZonewrightError) return plan;
    throw error;
  }
}

const withEach = <T>(all: Readonly<Record<string, T>>, fields: Partial<NoInfer<T>>): Record<string, T> =>
  Object.fromEntries(Object.entries(all).map(([name, one]) => [name, { ...one, ...fields }]));
