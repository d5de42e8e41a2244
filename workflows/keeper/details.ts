import type { AdmissionRequest } from '../../domain/keeper/leases.ts';
import type { Settled } from '../../domain/keeper/messages.ts';
import { escapeMarkdown } from '../../domain/markdown.ts';

/** What the Temporal UI shows of a zone's keeper. */
export function detailsOf(
  settled: Settled | undefined,
  line: readonly AdmissionRequest[],
  trouble: string,
): string {
  const inLine = line.map(
    ({ workflowId, askedAt }) => `- in line: ${escapeMarkdown(workflowId)} since ${askedAt}`,
  );
  return [
    ...(trouble === '' ? [] : [`**admits nobody**: ${escapeMarkdown(trouble)}`]),
    holderIn(settled),
    ...inLine,
  ].join('\n\n');
}

function holderIn(settled: Settled | undefined): string {
  if (settled?.heldBy === undefined) return '- free';
  const { heldBy, holders, fence, turns = [] } = settled;
  const children = holders > 1 ? ` and ${holders - 1} under it` : '';
  if (fence.operation === '')
    return `- let go by ${escapeMarkdown(heldBy.workflowId)}; what it asked for is given its time`;
  if (turns.length > 0)
    return turns
      .map(
        ({ services = [], workflowId, since }) =>
          `- ${services.join(', ')}: held by ${escapeMarkdown(workflowId)} since ${since}`,
      )
      .join('\n\n');
  return `- held by ${escapeMarkdown(heldBy.workflowId)}${children} since ${heldBy.since}, fence ${fence.number}`;
}
