import type { Amendment } from '../../domain/zone/amend.ts';
import type { Operation } from '../frame/operation.ts';
import { untilReady } from '../frame/readiness.ts';
import type { Ledger } from '../frame/steps.ts';

/**
 * Changes a part where it stands. It has no undo: until it is done the manifest says both what the part was and what it is to
 * be, so that the next operation can take it either way.
 */
export async function amendPart(
  operation: Operation,
  manifest: Ledger,
  amendment: Amendment,
  summary: string,
): Promise<void> {
  const { step, kind, owner, plan } = amendment;
  const amend = async () => {
    manifest.note(amendment);
    await manifest.written();
    const ref = await operation.act('part.amend', amendment, summary);
    await operation.orDecide(step, () => untilReady(operation, kind, { owner, plan }, ref));
    manifest.note({ step, kind, owner, plan, ref });
    await manifest.written();
  };
  await operation.asStep(step, amend, summary);
}
