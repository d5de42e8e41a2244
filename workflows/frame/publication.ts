import { setCurrentDetails, upsertMemo, upsertSearchAttributes } from '@temporalio/workflow';
import { explanationText, type Explanation } from '../../domain/explain.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/search-attributes.ts';
import type { OperationState } from '../../domain/states.ts';

/**
 * Writes what an operation says about itself where it can be read while no worker answers: memo, current details, search
 * attributes. Each publication costs history events, so only what has changed is written.
 */
export class Publication {
  #text = '';
  #state: OperationState | undefined;

  /** Written once at the start: what people filter by. */
  announce({ type, actor, zone }: Pick<Explanation, 'type' | 'actor' | 'zone'>): void {
    upsertSearchAttributes({
      [SEARCH_ATTRIBUTES.operation]: [type],
      [SEARCH_ATTRIBUTES.actor]: [actor],
      ...(zone === undefined ? {} : { [SEARCH_ATTRIBUTES.zone]: [zone] }),
    });
  }

  write(explanation: Explanation): void {
    // Compared without escaping: which changes write the memo is part of recorded histories.
    const text = explanationText(explanation, String);
    if (text === this.#text) return;
    this.#text = text;
    setCurrentDetails(explanationText(explanation));
    upsertMemo({ explain: explanation });
    if (explanation.state === this.#state) return;
    this.#state = explanation.state;
    upsertSearchAttributes({ [SEARCH_ATTRIBUTES.state]: [explanation.state] });
  }
}
