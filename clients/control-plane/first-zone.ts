/** The zone file that `init` has written into the current folder. */
import { existsSync } from 'node:fs';
import type { ControlPlaneChange, ControlPlaneAccount } from './installer.ts';
import { listAvailabilityZones } from '../../planning/account/offers.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { existingZones } from './zones.ts';
import { editFile } from '../project/edit-file.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';

export const FIRST_ZONE_FILE = 'zone.yaml';

/** Returns undefined unless the file is valid and for this environment. `zone create` reports its mistakes. */
export async function readFirstZone({ context }: ControlPlaneAccount): Promise<ZoneSpec | undefined> {
  const read = existsSync(FIRST_ZONE_FILE)
    ? await readZoneSpec(FIRST_ZONE_FILE).catch(() => undefined)
    : undefined;
  const isOurs =
    read?.spec.environment.domain === context.environment.domain && read.spec.region === context.aws.region;
  return isOurs ? read.spec : undefined;
}

/** `init` asks no server, so it can name availability zones that this account does not have. */
export async function planAvailabilityZones(
  account: ControlPlaneAccount,
): Promise<Omit<ControlPlaneChange<void>, 'question'> | undefined> {
  const written = (await readFirstZone(account))?.availabilityZones ?? [];
  const usable = await listAvailabilityZones(account.aws);
  const missing = written.filter((name) => !usable.includes(name));
  if (missing.length === 0 || (await existingZones(account)).length > 0) return undefined;
  const chosen = [...new Set([...written.filter((name) => usable.includes(name)), ...usable])].slice(
    0,
    written.length,
  );
  return {
    plan: [
      `zone      ${FIRST_ZONE_FILE} gets the availability zones ${chosen.join(', ')}, because this account lacks ${missing.join(', ')}`,
    ],
    apply: async () => editFile(FIRST_ZONE_FILE, [['availabilityZones'], chosen]),
  };
}
