/** The reasons for which `control-plane down` refuses to delete the control plane. */
import { ClientError } from '../../connections/errors.ts';

/** @param moved the zones that are connected to another control plane */
export function assertServesNoZone(existing: readonly string[], moved: readonly string[]): void {
  const zones = existing.filter((zone) => !moved.includes(zone));
  if (zones.length > 0)
    throw new ClientError(
      'refused',
      `Cannot delete the control plane: it backs up and renews the certificates of ${zones.join(', ')}`,
      { expectation: `no zones; run "zonewright zone destroy ${zones[0]}" first` },
    );
}

export function assertRunsNoOperation([open]: readonly { readonly id: string }[]): void {
  if (open !== undefined)
    throw new ClientError('refused', `Cannot delete the control plane: it is running "${open.id}"`, {
      expectation: `no open operation; wait, or run "zonewright op abort ${open.id}"`,
    });
}
