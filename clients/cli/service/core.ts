/** `zonewright service core`: prints a zone's built-in services in the format of `services.yml`. */
import { stringify } from 'yaml';
import { loadContext } from '../../../connections/contexts.ts';
import { ClientError } from '../../../connections/errors.ts';
import { coreServices } from '../../../domain/services/spec/core.ts';
import type { Output } from '../../terminal/output.ts';
import { findZone } from '../../../planning/zones/find-zone.ts';

export async function printCoreServices(output: Output, name: string): Promise<void> {
  const { zone, spec, facts } = await findZone(name, loadContext());
  if (facts === undefined)
    throw new ClientError(
      'refused',
      `Cannot list the built-in services of "${zone}": an older zonewright version created the zone and did not record its settings`,
    );
  const services = coreServices(spec, facts);
  const texts = services.map((one) => `# ${one.description}\n${stringify({ [one.service]: one.spec })}`);
  const head = `# Built-in services of ${zone}. They are systemd units in its image; update them with "zonewright zone update --image".\n`;
  output.result({ format: 'core-services/1', zone, services }, [head, ...texts].join('\n').trimEnd());
}
