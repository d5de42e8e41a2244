/** `zonewright op show --timeline`: a picture of the very document that `--json` prints. */
import { pageOf } from '../../pictures/page.ts';
import { drawTimeline } from '../../pictures/timeline.ts';
import type { Output } from '../../terminal/output.ts';

export type TimelineForm = 'svg' | 'html';

/** The same output, on which an operation is drawn. */
export const asTimeline = (output: Output, form: TimelineForm): Output => ({
  ...output,
  result: (document, text) => {
    if (document.format !== 'operation/1') return output.result(document, text);
    const picture = drawTimeline(document, Date.now());
    const { operation } = document.operation;
    output.result(document, form === 'html' ? pageOf(`Timeline of ${operation}`, picture) : picture);
  },
});
