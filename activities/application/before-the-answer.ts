/** Decides what a failed release puts back before the user has answered. */
import { isConfiguration } from '../../domain/applications/bundle.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import type { Snapshot } from './snapshot.ts';

const listAt = (value: unknown, path: string): unknown[] => [valueAt(value, path) ?? []].flat();

const isSet = ({ ref }: Snapshot): boolean =>
  ref.apiVersion === 'apps/v1' && ['StatefulSet', 'DaemonSet'].includes(ref.kind);

const holdsData = ({ before }: Snapshot): boolean =>
  listAt(before, 'spec.volumeClaimTemplates').length > 0 ||
  listAt(before, 'spec.template.spec.volumes').some(
    (volume) => valueAt(volume, 'persistentVolumeClaim') ?? valueAt(volume, 'hostPath'),
  );

/**
 * The earlier version of a database may damage the files that the new one has migrated, so it waits for the answer. So does
 * the configuration that it may read.
 *
 * @param onFailure the operation's setting
 */
export function withoutWhatWaits(
  saved: readonly Snapshot[],
  onFailure: string | undefined,
): readonly Snapshot[] {
  if (onFailure === 'roll-back') return saved;
  const waits = (one: Snapshot): boolean => isSet(one) && (onFailure === 'keep' || holdsData(one));
  const keepsConfiguration = onFailure === 'keep' || saved.some(waits);
  return saved.filter(
    (one) => !waits(one) && !(keepsConfiguration && one.before && isConfiguration(one.before)),
  );
}
