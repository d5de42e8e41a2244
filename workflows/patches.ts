/**
 * The patches of this release. A fix that changes a workflow's commands needs one, so that the open runs of the same release
 * still replay. The next release starts with an empty table. Only this file may call the SDK's `patched()`.
 */
import { patched } from '@temporalio/workflow';

/** By patch id, what a run does that passed this point before the fix. Histories store the ids, so never rename one. */
const PATCHES = {} as const satisfies Record<string, string>;

/** False in a run that passed this point before the patch existed. The first call that returns true adds a marker to the history. */
export const isPatched = (id: keyof typeof PATCHES): boolean => patched(id);
