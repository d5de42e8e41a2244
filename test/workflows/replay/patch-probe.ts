/** A workflow interceptor that reports which branch of each patch a replay takes. The SDK has no public hook for that. */
import { proxySinks, type Sinks, type WorkflowInterceptors } from '@temporalio/workflow';
import { getActivator } from '@temporalio/workflow/internal';

interface ProbeSinks extends Sinks {
  readonly patches: { took(id: string, isPatched: boolean): void };
}

export function interceptors(): WorkflowInterceptors {
  const [activator, { patches }] = [getActivator(), proxySinks<ProbeSinks>()];
  const decide = activator.patchInternal.bind(activator);
  activator.patchInternal = (id: string, isDeprecated: boolean): boolean => {
    const isPatched = decide(id, isDeprecated);
    patches.took(id, isPatched);
    return isPatched;
  };
  return {};
}
