import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import type { MemoryCloud } from './memory-cloud.ts';
import type { RecordedRun } from './recorded-run.ts';

/** The sample zone whose stored documents are being recorded. */
export interface Recording {
  readonly cloud: MemoryCloud;
  readonly bucket: string;
  readonly manifest: ZoneManifest;
  readonly run: (type: string) => RecordedRun;
  /** Writes a sample that is not a text object of the zone store. */
  readonly write: (path: string, content: unknown) => Promise<void>;
}
