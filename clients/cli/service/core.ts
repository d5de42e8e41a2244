/** `zonewright service core`: the zone's own services, written as everybody's are. */
import { stringify } from 'yaml';
import { loadContext } from '../../../connections/contexts.ts';
import { ClientError, EXIT } from '../../../connections/errors.ts';
import { coreServices } from '../../../domain/services/spec/core.ts';
import type { Output } from '../../terminal/output.ts';
import { findZone } from '../../zones/find-zone.ts';

export async function printCoreServices(output: Output, name: string): Promise<void> {
  const { zone, spec, facts } = await findZone(name, loadContext());
  if (facts === undefined)
    throw new ClientError(EXIT.refused, `Cannot say what runs in "${zone}": an earlier version made it`);
  const services = coreServices(spec, facts);
  const texts = services.map((one) => `# ${one.description}\n${stringify({ [one.service]: one.spec })}`);
  const head = `# What ${zone} runs for itself: units of its image, changed by "zonewright zone update --image".\n`;
  output.result({ format: 'core-services/1', zone, services }, [head, ...texts].join('\n').trimEnd());
}
