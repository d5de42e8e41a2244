/**
 * Releases up to 0.2.0 ignored `docker_options` and the `type` of public endpoints. Instances that they started keep
 * running as they are, and get the effects of both with the next roll of their service.
 */
import type { ServiceSpec } from '../services/spec/service.ts';

/** Returns the service as releases up to 0.2.0 ran it. */
export const withoutFormerlyIgnored = (spec: ServiceSpec): ServiceSpec => ({
  ...spec,
  containers: spec.containers.map((container) => ({ ...container, docker_options: undefined })),
  public_endpoints: spec.public_endpoints.map((endpoint) => ({ ...endpoint, type: undefined })),
});

export interface FormerlyIgnoredChoice {
  /** Plan as releases up to 0.2.0 did: for instances that they started, or for a plan that their CLI approved. */
  readonly asEarlierRelease?: boolean | undefined;
}

/** The part of a request's service that has an effect. */
export const specInEffect = ({
  spec,
  asEarlierRelease,
}: FormerlyIgnoredChoice & { readonly spec: ServiceSpec }): ServiceSpec =>
  asEarlierRelease ? withoutFormerlyIgnored(spec) : spec;

const ATTRIBUTES = '"docker_options" and the "type" of public endpoints';

/** Part of the hash of a plan: reword it only in `rewordForDisplay`. */
export const pendingEffectsNote = (service: string): string =>
  `${service}: its instances were started by a release that ignored ${ATTRIBUTES}; these take effect with its next roll, such as "service restart"`;

export const NEW_EFFECTS_NOTE = `note: the old instances were started by a release that ignored ${ATTRIBUTES}; these take effect in the new ones`;
