/** Which activities a workflow may call on a zone's border, which can be of the previous release. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { operations, type OperationType } from '../../../domain/operations.ts';
import { PREVIOUS_RELEASE } from '../../../domain/release.ts';
import { runsUnderPreviousBorder } from '../../../domain/zone/state/supported-machines.ts';

const SAMPLE = join(
  import.meta.dirname,
  '../../fixtures/releases',
  PREVIOUS_RELEASE,
  'border-activities.txt',
);
const SERVED = new Set(readFileSync(SAMPLE, 'utf8').trim().split('\n'));

/** The first two call only a new zone with an image of this release. The activities of `NodeRoll` run in the user's process. */
const NEVER_CALL_A_PREVIOUS_BORDER: readonly string[] = ['RecoverZone', 'RecoveryDrill', 'NodeRoll'];

/** @param type any workflow type. The watches and the queries are no operations, and run under every supported border. */
export function mayCallOnBorder(type: string, activity: string): boolean {
  if (SERVED.has(activity) || NEVER_CALL_A_PREVIOUS_BORDER.includes(type)) return true;
  return type in operations && !runsUnderPreviousBorder(type as OperationType);
}
