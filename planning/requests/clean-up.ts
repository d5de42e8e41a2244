import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { formatTable } from '../text/table.ts';

/** Plans a clean-up after terminated or timed-out operations. Their resources are deleted only if `remove` is set. */
export async function prepare(
  { context }: RequestDependencies,
  { remove = false }: ParsedShortInput<'CleanUp'>,
): Promise<OperationRequest<'CleanUp'>> {
  const environment = context.environment.name;
  const what = 'resources left by operations that were terminated or timed out';
  return {
    type: 'CleanUp',
    id: `clean-up-${environment}`,
    question: remove ? `Remove ${what}?` : `List ${what}?`,
    plan: `write missing operation records, then ${remove ? 'remove' : 'list'} ${what}`,
    destroys: remove ? [what] : [],
    document: { environment, remove },
    hash: remove ? 'remove' : 'report',
    input: { environment, remove },
    done: cleanedText,
  };
}

const KEEP_REASONS: Readonly<Record<string, string>> = {
  kept: 'a user chose to keep its resources instead of rolling back',
  unknown: 'it may still be running, so its resources are not removed',
};

function cleanedText({ cutOff, left, removed }: OperationResult<'CleanUp'>): string {
  if (cutOff.length === 0) return 'No operation was terminated or timed out';
  const rows = cutOff.map(({ operation, outcome, zone }) => [
    operation,
    outcome,
    zone === undefined ? (KEEP_REASONS[outcome] ?? '') : `its resources belong to ${zone}`,
  ]);
  const lines = [formatTable(['operation', 'ended', ''], rows), ''];
  if (removed > 0) lines.push(`removed: ${removed}`);
  for (const { kind, id, operation = '', because } of left)
    lines.push(`left by ${operation}: ${kind} ${id}${because === undefined ? '' : ` (${because})`}`);
  if (left.length === 0) lines.push('There are no leftover resources to remove');
  return lines.join('\n');
}
