/** The metrics and logs that a monitored zone keeps on the root disks of its borders. No replacement inherits them. */
import { LOG_STORE_MACHINE } from '../../machines/logs.ts';
import { isMonitored } from '../../machines/monitoring.ts';
import type { PlanOf } from '../../resources/index.ts';
import { roleOfMachine } from '../layout/machine-names.ts';
import { certificatesStep } from '../steps/machine-steps.ts';
import type { ManifestEntry } from './zone-manifest.ts';

/**
 * Names the metrics and logs that are deleted with a machine. The settings that the machine was launched with decide,
 * because an unfinished update may have turned `monitoring` on or off in the zone manifest.
 *
 * @param entries entries of the zone manifest, which include the machine's
 */
export function monitoringDataOn(machine: string, entries: readonly ManifestEntry[]): string[] {
  if (roleOfMachine(machine) !== 'border') return [];
  const certificates = entries.find(({ step }) => step === certificatesStep(machine));
  const { facts = {} } = (certificates?.plan ?? {}) as Partial<PlanOf<'machine-certificates'>>;
  if (!isMonitored(facts)) return [];
  const metrics = `the metrics stored on ${machine}`;
  return [machine === LOG_STORE_MACHINE ? `all stored logs of the zone, and ${metrics}` : metrics];
}

/** The same as phrases for a plan. */
export const monitoringDataLossLines = (machine: string, entries: readonly ManifestEntry[]): string[] =>
  monitoringDataOn(machine, entries).map((data) => `deletes ${data}`);
