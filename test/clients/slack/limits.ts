/**
 * Slack's limits on messages and modals (https://docs.slack.dev/reference/block-kit). The schemas cover only the blocks
 * and fields that the bot may use, and refuse all others, so that nothing new goes unchecked.
 */
import { z } from 'zod';

export const TRIGGER_LIFETIME_MS = 3_000;
export const ACKNOWLEDGE_WITHIN_MS = 3_000;
export const RESPONSE_URL_LIFETIME_MS = 30 * 60_000;
export const RESPONSE_URL_USES = 5;
/** `chat.update` refuses a longer `text`, and `chat.postMessage` splits it into several messages. */
const MAX_TEXT = 4_000;
/** Not documented, but reported in slackapi/bolt-js#2509 and #2867. It does not apply to response URLs. */
const MAX_BLOCKS_JSON = 13_000;

const text = (max: number) =>
  z
    .string()
    .min(1)
    .max(max)
    .refine((value) => !/\p{Surrogate}/u.test(value), 'contains half of a surrogate pair');
const plainText = (max: number) =>
  z.strictObject({ type: z.literal('plain_text'), text: text(max), emoji: z.boolean().optional() });
/** Slack accepts mrkdwn without `verbatim`, but then turns a plain "@channel" into a mention. */
const mrkdwn = (max: number) =>
  z.strictObject({ type: z.literal('mrkdwn'), text: text(max), verbatim: z.literal(true) });
const anyText = (max: number) => z.discriminatedUnion('type', [plainText(max), mrkdwn(max)]);
const id = text(255).optional();
const style = z.enum(['primary', 'danger']).optional();

function areUnique(ids: ReadonlyArray<string | undefined>): boolean {
  const given = ids.filter((one) => one !== undefined);
  return new Set(given).size === given.length;
}

const button = z.strictObject({
  type: z.literal('button'),
  action_id: id,
  text: plainText(75),
  value: text(2_000).optional(),
  url: text(3_000).optional(),
  style,
  confirm: z
    .strictObject({
      title: plainText(100),
      text: anyText(300),
      confirm: plainText(30),
      deny: plainText(30),
      style,
    })
    .optional(),
});

const block = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('divider'), block_id: id }),
  z.strictObject({ type: z.literal('header'), block_id: id, text: plainText(150) }),
  z.strictObject({
    type: z.literal('context'),
    block_id: id,
    elements: z.array(anyText(3_000)).min(1).max(10),
  }),
  z
    .strictObject({
      type: z.literal('section'),
      block_id: id,
      text: anyText(3_000).optional(),
      fields: z.array(anyText(2_000)).min(1).max(10).optional(),
      accessory: button.optional(),
      expand: z.boolean().optional(),
    })
    .refine((section) => section.text !== undefined || section.fields !== undefined, 'needs text or fields'),
  z.strictObject({
    type: z.literal('actions'),
    block_id: id,
    elements: z
      .array(button)
      .min(1)
      .max(25)
      .refine((all) => areUnique(all.map((one) => one.action_id)), 'action ids must be unique'),
  }),
  z.strictObject({
    type: z.literal('input'),
    block_id: id,
    label: plainText(2_000),
    hint: plainText(2_000).optional(),
    optional: z.boolean().optional(),
    element: z.strictObject({
      type: z.literal('plain_text_input'),
      action_id: id,
      placeholder: plainText(150).optional(),
      max_length: z.int().min(1).max(3_000).optional(),
      multiline: z.boolean().optional(),
    }),
  }),
]);

const blocks = (max: number) =>
  z
    .array(block)
    .max(max)
    .refine((all) => areUnique(all.map((one) => one.block_id)), 'block ids must be unique');

const metadata = z.strictObject({
  event_type: z.string().regex(/^\w{1,255}$/),
  event_payload: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
});

const modal = z
  .strictObject({
    type: z.literal('modal'),
    callback_id: id,
    private_metadata: z.string().max(3_000).optional(),
    title: plainText(24),
    submit: plainText(24).optional(),
    close: plainText(24).optional(),
    blocks: blocks(100),
  })
  .refine(
    (view) => view.submit !== undefined || view.blocks.every(({ type }) => type !== 'input'),
    'a modal with an input needs a submit button',
  );

/** Slack's error code, and what caused it. */
export interface Refusal {
  readonly error: string;
  readonly detail: string;
}

function check(error: string, schema: z.ZodType, value: unknown): Refusal | undefined {
  const result = schema.safeParse(value);
  return result.success ? undefined : { error, detail: z.prettifyError(result.error) };
}

export interface MessageContent {
  readonly text?: string | undefined;
  readonly blocks?: readonly unknown[] | undefined;
  readonly metadata?: unknown;
}

/** Returns why Slack would refuse a message to a response URL or an incoming webhook. */
export function responseRefusal(message: MessageContent): Refusal | undefined {
  if (!message.text && !message.blocks?.length) return { error: 'no_text', detail: 'the message is empty' };
  return (
    check('msg_too_long', z.string().max(MAX_TEXT).optional(), message.text) ??
    check('invalid_blocks', blocks(50).optional(), message.blocks) ??
    check('invalid_metadata_format', metadata.optional(), message.metadata)
  );
}

/** Returns why a `chat.*` method would refuse a message. */
export const messageRefusal = (message: MessageContent): Refusal | undefined =>
  responseRefusal(message) ??
  check('msg_blocks_too_long', z.string().max(MAX_BLOCKS_JSON), JSON.stringify(message.blocks ?? []));

/** Returns why `views.open` would refuse a modal. */
export const modalRefusal = (view: unknown): Refusal | undefined => check('invalid_arguments', modal, view);
