import type { RoutingDefinition } from '../../discovery/values.ts';
import type { Generation } from './record.ts';
import type { ChangeTraces } from './leftovers.ts';

/** The current state of a service, as read from Kubernetes and discovery. */
export interface ServiceDescription extends ChangeTraces {
  readonly generations: readonly (Generation & { readonly announced: number; readonly up: number })[];
  readonly definition?: RoutingDefinition;
  /** Names of the HorizontalPodAutoscalers that target the service's StatefulSets, but are not from its manifests. */
  readonly autoscalers: readonly string[];
  readonly frozenSince?: string;
  /** Set if a Kubernetes Service selects the pods, so that some of their traffic does not pass the routers. */
  readonly hasKubernetesService?: true;
}
