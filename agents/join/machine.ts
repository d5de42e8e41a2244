/** The join agent's interface to the machine that it runs on. Tests substitute their own. */
import type { MachineConfig } from '../../domain/machine-config.ts';
import type { MachineFiles } from '../host/files.ts';
import type { MachineMetadata } from '../host/metadata.ts';
import type { MachineStore } from '../host/store.ts';
import type { Systemd } from '../host/systemd.ts';
import type { JoinReport } from './report.ts';

export interface JoinDependencies {
  readonly files: MachineFiles;
  readonly systemd: Systemd;
  readonly report: JoinReport;
  readonly readFacts: (config: MachineConfig) => Promise<MachineMetadata>;
  readonly openStore: (config: MachineConfig) => Promise<MachineStore>;
  readonly pollMs: number;
  /** How long units may take to become healthy before the join starts over. */
  readonly healthMs: number;
  /** Path of etcdutl (default: the image's). */
  readonly etcdutl?: string;
  /** Returns the command line of a unit (default: asks systemd). */
  readonly readUnitCommand?: (unit: string) => Promise<string>;
  /** Returns the end of a unit's journal (default: the join reports no errors of the API server). */
  readonly readUnitLog?: (unit: string) => Promise<string>;
}
