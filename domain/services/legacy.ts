/**
 * Recognizes instances that release 0.1.0 started. It computed versions and definitions from fewer fields, so without this
 * an unchanged `services.yml` would replace them all.
 */
import { canonicalJson, sha256Hex } from '../hash.ts';
import { isSame } from '../same.ts';
import { EVERYBODY } from './placement.ts';
import type { Generation } from './record.ts';
import type { ServiceSpec } from './service.ts';
import { shapeOf, type ServiceDefinition } from './shape.ts';

/** True if 0.1.0 would have given this version to instances of this specification. */
export function isLegacyVersion({ version }: Pick<Generation, 'version'>, spec: ServiceSpec): boolean {
  const { containers, args, ports, serving, port, health } = shapeOf(spec);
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
  const shapes = group === undefined ? [shape, { ...shape, group: EVERYBODY }] : [{ ...shape, group }];
  return shapes.some((one) => sha256Hex(canonicalJson(one)).slice(0, 12) === version);
}

/**
 * True if 0.1.0 started these instances and `spec` asks for nothing new of them. It did not escape `$`.
 *
 * @param applied the specification that was applied last; it covers the fields that the old version leaves out
 */
export const isUnchangedLegacy = (
  running: Pick<Generation, 'version'>,
  spec: ServiceSpec,
  applied: ServiceSpec | undefined,
): boolean =>
  applied !== undefined &&
  shapeOf(spec).escaped === undefined &&
  isLegacyVersion(running, spec) &&
  isSame(shapeOf(spec), shapeOf(applied));

/** True if `stored` is what 0.1.0 wrote for `wanted`. Later releases list the ports of containers. */
export const isLegacyDefinition = (
  stored: ServiceDefinition | undefined,
  wanted: ServiceDefinition,
): boolean =>
  stored !== undefined && stored.containers === undefined && isSame(routingOf(stored), routingOf(wanted));

const routingOf = ({ scheme, hostPort, publicNames, port }: ServiceDefinition): readonly unknown[] => [
  scheme,
  hostPort ?? null,
  publicNames,
  port,
];

/** Shown in the plan that replaces such instances, because no difference between the specifications shows it. */
export const LEGACY_WARNING =
  'note: release 0.1.0 started the old instances; the new ones run as "user" (never root), and volumes without ":rw" are read-only';
