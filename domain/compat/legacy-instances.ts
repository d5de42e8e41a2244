/**
 * Recognizes instances that release 0.1.0 started. It computed versions and definitions from fewer fields, so without
 * this an unchanged `services.yml` would replace them all.
 */
import { canonicalJson, isEqualJson, sha256Hex } from '../hash.ts';
import { servicePodSettingsOf, type ServiceDefinition } from '../services/kubernetes/shape.ts';
import { ALL_WORKERS_GROUP } from '../services/spec/placement.ts';
import type { ServiceSpec } from '../services/spec/service.ts';
import type { Generation } from '../services/state/record.ts';

/** True if 0.1.0 would have given this version to instances of this specification. */
export function isLegacyVersion({ version }: Pick<Generation, 'version'>, spec: ServiceSpec): boolean {
  const { containers, args, ports, serving, port, health } = servicePodSettingsOf(spec);
  const shape = {
    containers: containers.map(({ name, image, volumes }) => ({ name, image, volumes })),
    args,
    ports,
    serving,
    port,
    health,
  };
  const { scheduling_group: group } = spec;
  // Parsing turns the group "all" into no group; 0.1.0 hashed it like any other.
  const shapes =
    group === undefined ? [shape, { ...shape, group: ALL_WORKERS_GROUP }] : [{ ...shape, group }];
  return shapes.some((one) => sha256Hex(canonicalJson(one)).slice(0, 12) === version);
}

/**
 * True if release 0.1.0 started the running instances and they still match `spec`. That release did not escape `$`, so
 * a service that needs escaping never matches.
 *
 * @param applied the specification that was applied last; it covers the fields that the old version leaves out
 */
export const isUnchangedLegacy = (
  running: Pick<Generation, 'version'>,
  spec: ServiceSpec,
  applied: ServiceSpec | undefined,
): boolean =>
  applied !== undefined &&
  servicePodSettingsOf(spec).escaped === undefined &&
  isLegacyVersion(running, spec) &&
  isEqualJson(servicePodSettingsOf(spec), servicePodSettingsOf(applied));

/** True if `stored` is what 0.1.0 wrote for `wanted`. Later releases list the ports of containers. */
export const isLegacyDefinition = (
  stored: ServiceDefinition | undefined,
  wanted: ServiceDefinition,
): boolean =>
  stored !== undefined &&
  stored.containers === undefined &&
  isEqualJson(routingOf(stored), routingOf(wanted));

const routingOf = ({ scheme, hostPort, publicNames, port }: ServiceDefinition): readonly unknown[] => [
  scheme,
  hostPort ?? null,
  publicNames,
  port,
];

/** The plan's note on replacing instances of release 0.1.0, whose behavior changes even if the spec does not. */
export const LEGACY_WARNING =
  'note: release 0.1.0 started the old instances; the new ones run as "user" (never root), and volumes without ":rw" are read-only';
