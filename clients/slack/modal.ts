/** The modal that asks for a reason before a control request is sent. */
import { z } from 'zod';
import { truncate } from '../../domain/text/truncate.ts';
import { escapeMrkdwn, inlineCode } from '../mrkdwn.ts';
import { buttonLabel, controlActionSchema, type ControlAction } from './buttons.ts';
import { encodeSlackPayload, sectionBlock, unescapeSlackText } from './text.ts';

export const REASON_MODAL_CALLBACK_ID = 'reason';
const BLOCK = 'reason';
const INPUT = 'text';

/** The modal's private metadata, which carries the button's payload to the submission. */
const modalMetadataSchema = controlActionSchema.extend({
  channel: z.string(),
  /** The click's response URL. */
  responseUrl: z.string(),
  /** Idempotency key of the click. */
  request: z.string(),
});
export type ModalMetadata = z.output<typeof modalMetadataSchema>;

const NEEDS_NO_REASON = new Set<ControlAction['control']>(['resume']);

export function reasonModal(action: ModalMetadata): Record<string, unknown> {
  const { control, operation, choice } = action;
  const what =
    choice === undefined
      ? `${buttonLabel(action)} ${inlineCode(operation)}`
      : `Answer the question of ${inlineCode(operation)} with ${inlineCode(choice)}`;
  return {
    type: 'modal',
    callback_id: REASON_MODAL_CALLBACK_ID,
    private_metadata: encodeSlackPayload(action),
    title: { type: 'plain_text', text: truncate(buttonLabel(action), 24) },
    submit: { type: 'plain_text', text: truncate(buttonLabel(action), 24) },
    close: { type: 'plain_text', text: 'Cancel' },
    blocks: [
      sectionBlock(`${what}${CONSEQUENCE[control] ?? ''}`),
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

const CONSEQUENCE: Readonly<Partial<Record<ControlAction['control'], string>>> = {
  pause: escapeMrkdwn(': running steps finish, and no new steps start.'),
  abort: escapeMrkdwn(': its changes are rolled back.'),
};

/** Parses the button payload that the reason modal carries. @throws {ZodError} if the view is another modal */
export const parseModalMetadata = (view: { readonly private_metadata: string }): ModalMetadata =>
  modalMetadataSchema.parse(JSON.parse(view.private_metadata));

export const submittedReason = (state: {
  readonly values: Readonly<Record<string, Readonly<Record<string, { readonly value?: string | null }>>>>;
}): string => unescapeSlackText(state.values[BLOCK]?.[INPUT]?.value ?? '').trim();
