/** The modal that asks for a reason before a control request is sent. */
import { z } from 'zod';
import { cut } from '../../domain/text/truncate.ts';
import { escaped, inline } from '../mrkdwn.ts';
import { labelOf, wishSchema, type Wish } from './buttons.ts';
import { payload, section, typed } from './text.ts';

export const REASON_VIEW = 'reason';
const BLOCK = 'reason';
const INPUT = 'text';

/** The modal's private metadata, which carries the button's payload to the submission. */
const modalMetadataSchema = wishSchema.extend({
  channel: z.string(),
  /** Idempotency key of the click. */
  request: z.string(),
});
export type Carried = z.output<typeof modalMetadataSchema>;

const NEEDS_NO_REASON = new Set<Wish['control']>(['resume']);

export function reasonModal(action: Carried): Record<string, unknown> {
  const { control, operation, choice } = action;
  const what =
    choice === undefined
      ? `${labelOf(action)} ${inline(operation)}`
      : `Decide ${inline(choice)} of ${inline(operation)}`;
  return {
    type: 'modal',
    callback_id: REASON_VIEW,
    private_metadata: payload(action),
    title: { type: 'plain_text', text: cut(labelOf(action), 24) },
    submit: { type: 'plain_text', text: cut(labelOf(action), 24) },
    close: { type: 'plain_text', text: 'Cancel' },
    blocks: [
      section(`${what}${CONSEQUENCE[control] ?? ''}`),
      {
        type: 'input',
        block_id: BLOCK,
        optional: NEEDS_NO_REASON.has(control),
        label: { type: 'plain_text', text: 'Reason (saved in the operation record)' },
        element: { type: 'plain_text_input', action_id: INPUT, max_length: 500, multiline: true },
      },
    ],
  };
}

const CONSEQUENCE: Readonly<Partial<Record<Wish['control'], string>>> = {
  pause: escaped(': running steps finish, and no new steps start.'),
  abort: escaped(': its changes are rolled back.'),
};

/** @throws {ZodError} if the view is not the reason modal */
export const carriedBy = (view: { readonly private_metadata: string }): Carried =>
  modalMetadataSchema.parse(JSON.parse(view.private_metadata));

export const reasonOf = (state: {
  readonly values: Readonly<Record<string, Readonly<Record<string, { readonly value?: string | null }>>>>;
}): string => typed(state.values[BLOCK]?.[INPUT]?.value ?? '').trim();
