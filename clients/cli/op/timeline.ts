/** `zonewright op show --timeline`: draws the document that `--json` prints as a timeline. */
import { htmlPage } from '../../pictures/page.ts';
import { drawTimeline } from '../../pictures/timeline.ts';
import type { Output } from '../../terminal/output.ts';

export type TimelineFormat = 'svg' | 'html';

/** Wraps an output so that it prints an operation as a timeline instead of text. */
export const withTimelineOutput = (output: Output, form: TimelineFormat): Output => ({
  ...output,
  result: (document, text) => {
    if (document.format !== 'operation/1') return output.result(document, text);
    const picture = drawTimeline(document, Date.now());
    const { operation } = document.operation;
    output.result(document, form === 'html' ? htmlPage(`Timeline of ${operation}`, picture) : picture);
  },
});
