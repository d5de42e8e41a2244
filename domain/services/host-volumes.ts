/** Which paths of a worker node containers may mount. */
import { InvalidInput } from '../errors.ts';
import { isWithin } from '../zone/host-paths.ts';
import { mountOf } from './attributes.ts';
import type { ServiceSpec } from './service.ts';

/** Readable in every zone: programs, libraries, and the folders that exist for services. */
const READABLE = ['/srv', '/mnt', '/usr/bin', '/usr/lib', '/usr/lib64', '/usr/local', '/usr/share'];
/** Writable in every zone. Root runs or reads what is anywhere else. */
const WRITABLE = ['/srv', '/mnt'];

/**
 * @param hostVolumes further folders that the zone's file opens, for reading and writing
 * @throws {InvalidInput} naming each volume that the zone does not allow, and the setting that would
 */
export function mustMountAllowedPaths(
  service: string,
  { containers }: ServiceSpec,
  hostVolumes: readonly string[] = [],
): void {
  const issues = containers.flatMap(({ volumes }, index) =>
    Object.entries(volumes).flatMap(([source, target]) => {
      const { readOnly } = mountOf(target);
      const allowed = [...(readOnly ? READABLE : WRITABLE), ...hostVolumes];
      if (isWithin(source, allowed)) return [];
      const expected = `a path in ${allowed.join(', ')}${readOnly ? '' : ' for ":rw"'}; "hostVolumes" in the zone's file allows others`;
      return [{ path: `${service}.containers[${index}].volumes`, value: source, expected }];
    }),
  );
  if (issues.length > 0) throw new InvalidInput(`service "${service}"`, issues);
}
