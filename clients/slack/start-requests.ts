/** Executes requests from Slack users (plan, start, list, explain, control), independently of the transport. */
import { createHash } from 'node:crypto';
import type { Client } from '@temporalio/client';
import { z } from 'zod';
import { ClientError, EXIT } from '../../connections/errors.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { formatUserIdentity } from '../../domain/text/actors.ts';
import { ambiguousDurationWarning } from '../duration.ts';
import { escapeMrkdwn, escapeMrkdwnLine, inlineCode } from '../mrkdwn.ts';
import { controlOperation } from '../operations/controls.ts';
import { describeWorkflow } from '../operations/describe.ts';
import { explainOperation } from '../operations/explain.ts';
import { describeOperation, listOperations } from '../operations/operations.ts';
import type { StartableRequest } from '../requests/request.ts';
import type { RequestDependencies } from '../requests/sources.ts';
import { parseStartOptions, type Requester } from '../requests/start-options.ts';
import { renderOperationMessage } from './blocks.ts';
import type { SlackMessage } from './channel.ts';
import { findCommand, commandUsage, type SlackStartCommand } from './commands.ts';
import type { ModalMetadata } from './modal.ts';
import type { SlackPermissions } from './permissions.ts';
import type { SlackPolicy } from './policy.ts';
import { planBlocks } from './replies.ts';
import { truncateEscaped, encodeSlackPayload, sectionBlock, slackUserIdentity } from './text.ts';
import { parseSlashCommand } from './parse-command.ts';

export interface SlackSender {
  readonly user: string;
  readonly name: string;
  /** Slack's trigger id, which is the same when Slack redelivers the request. */
  readonly trigger: string;
}

const approvalSchema = z.strictObject({ text: z.string(), hash: z.string(), request: z.string() });

/** Derives an idempotency key from the parts that identify a request. */
export const slackIdempotencyKey = (...parts: readonly string[]): string =>
  `slack-${createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, 32)}`;

const MAX_COMMAND_LENGTH = 1_500;
const DURATION_OPTIONS = new Set(['soak', 'question-deadline']);

export class SlackRequestHandler {
  readonly #session: TemporalSession;
  readonly #permissions: SlackPermissions;
  readonly #policy: SlackPolicy;
  readonly #commands: readonly SlackStartCommand[];
  readonly #sources: RequestDependencies;

  constructor(
    session: TemporalSession,
    permissions: SlackPermissions,
    policy: SlackPolicy,
    commands: readonly SlackStartCommand[],
    tool: RequestDependencies['tool'],
  ) {
    this.#session = session;
    const { context, client } = session;
    this.#sources = { context, tool, temporal: () => Promise.resolve(client), progress: () => undefined };
    this.#permissions = permissions;
    this.#policy = policy;
    this.#commands = commands;
  }

  /** Handles the text typed after `/zonewright`. */
  async command(text: string, sender: SlackSender): Promise<SlackMessage> {
    if (text.length > MAX_COMMAND_LENGTH)
      throw new ClientError(EXIT.usage, `Cannot read a command longer than ${MAX_COMMAND_LENGTH} characters`);
    const { words } = parseSlashCommand(text);
    const [verb = 'help', id = ''] = words;
    if (verb === 'help') return this.#help();
    if (verb === 'list' && words.length === 1) return this.#list(sender);
    if (verb === 'explain' && words.length === 2) return this.#explain(id, sender);
    return this.#plan(text, sender);
  }

  /** Starts the plan that the user approved. If the plan has changed since, shows the new plan instead. */
  async approved(value: string, sender: SlackSender): Promise<SlackMessage> {
    const { text, hash, request: idempotencyKey } = approvalSchema.parse(JSON.parse(value));
    const { request, asker: requester } = await this.#prepare(text, sender);
    if (request.hash !== hash) {
      return this.#planMessage(request, text, sender, ':warning: The plan has changed since you saw it:');
    }
    await startOperationOnce(this.#session.client, request, requester, idempotencyKey);
    const done = `Started ${inlineCode(request.id)}: follow it in <#${this.#policy.channel}>`;
    return { text: done, blocks: [sectionBlock(done)] };
  }

  /** Throws a `ClientError` unless the user is allowed to pause, resume, abort and answer this type of operation. */
  async mayControl(operation: string, { user }: Pick<SlackSender, 'user'>): Promise<void> {
    const { type } = await describeOperation(this.#session.client, operation);
    await this.#permissions.mustBeAllowed(user, 'decide', type);
  }

  /** Sends a pause, resume, abort or decision to an operation, and returns the operation's reply. */
  async control(
    idempotencyKey: ModalMetadata,
    reason: string,
    sender: Omit<SlackSender, 'trigger'>,
  ): Promise<string> {
    await this.mayControl(idempotencyKey.operation, sender);
    const { control, operation, question, choice, request } = idempotencyKey;
    const by = { actor: slackUserIdentity(sender.user), actorName: sender.name, reason };
    const what = control === 'decide' ? { question: question ?? '', choice: choice ?? '' } : {};
    return controlOperation(this.#session.client, operation, control, { ...by, ...what }, request);
  }

  async #plan(text: string, sender: SlackSender): Promise<SlackMessage> {
    const { request } = await this.#prepare(text, sender);
    const notes = [...parseSlashCommand(text).options]
      .filter(([name]) => DURATION_OPTIONS.has(name))
      .flatMap(([, value]) => ambiguousDurationWarning(value) ?? []);
    const note = notes.length === 0 ? undefined : `:warning: ${escapeMrkdwn(notes.join('; '))}`;
    return this.#planMessage(request, text, sender, note);
  }

  #planMessage(request: StartableRequest, text: string, sender: SlackSender, note?: string): SlackMessage {
    const idempotencyKey = slackIdempotencyKey(sender.trigger, request.hash);
    const value = encodeSlackPayload({ text, hash: request.hash, request: idempotencyKey });
    return { text: request.question, blocks: planBlocks(request, value, note) };
  }

  async #prepare(
    text: string,
    { user, name }: SlackSender,
  ): Promise<{ readonly request: StartableRequest; readonly asker: Requester }> {
    const parsed = parseSlashCommand(text);
    const { command, args } = findCommand(this.#commands, parsed);
    await this.#permissions.mustBeAllowed(user, 'start', command.type);
    const { options } = parsed;
    const fields = parseStartOptions((option) => options.get(option));
    const requester = { actor: slackUserIdentity(user), actorName: name, ...fields };
    const request = await command.prepare(this.#sources, { words: args, options, policy: this.#policy });
    return { request, asker: requester };
  }

  async #explain(id: string, { user }: SlackSender): Promise<SlackMessage> {
    await this.#permissions.mustBeListed(user);
    const { client } = this.#session;
    const { operation, startedAt, endedAt } = await describeOperation(client, id);
    const { explanation, unpolled } = await explainOperation(client, id);
    const { text, blocks } = renderOperationMessage({
      operation,
      explanation,
      progress: undefined,
      startedAt,
      endedAt,
    });
    const notes = unpolled.map(
      (queue) => `:warning: No Temporal worker polls ${inlineCode(queue)}, so its tasks are stuck.`,
    );
    const last = explanation.decisions.map(
      ({ question, choice, ...by }) =>
        `${escapeMrkdwn(formatUserIdentity(by))} answered ${inlineCode(question)} with ${inlineCode(choice)}`,
    );
    const more = [...notes, ...last].map(sectionBlock);
    return { text, blocks: [...blocks, ...more] };
  }

  async #list({ user }: SlackSender): Promise<SlackMessage> {
    await this.#permissions.mustBeListed(user);
    const open = await listOperations(this.#session.client, { limit: 30 });
    const lines = open.map(
      ({ id, type, state, headline = '' }) =>
        `*${state}* ${type} ${inlineCode(id)} ${escapeMrkdwnLine(headline)}`,
    );
    return plainSlackMessage(lines.length === 0 ? 'No operation is open' : lines.join('\n'));
  }

  #help(): SlackMessage {
    const readOnly = ['/zonewright list', '/zonewright explain <operation>'];
    const usages = [...readOnly, ...this.#commands.map(commandUsage)].map((line) => inlineCode(line));
    return plainSlackMessage(usages.join('\n'));
  }
}

export const plainSlackMessage = (text: string): SlackMessage => ({
  text: truncateEscaped(text, 1_000),
  blocks: [sectionBlock(text)],
});

/** Starts the operation, unless a request with the same idempotency key has already started it. */
export async function startOperationOnce(
  client: Client,
  request: StartableRequest,
  requester: Requester,
  idempotencyKey: string,
): Promise<void> {
  if (await startedBy(client, request.id, idempotencyKey)) return;
  try {
    await request.start(client, requester, idempotencyKey);
  } catch (error) {
    if (!(error instanceof ClientError) || error.exitCode !== EXIT.refused) throw error;
    if (!(await startedBy(client, request.id, idempotencyKey))) throw error;
  }
}

async function startedBy(client: Client, id: string, idempotencyKey: string): Promise<boolean> {
  const known = await describeWorkflow(client, id).catch((error: unknown) => {
    if (error instanceof ClientError) return undefined;
    throw error;
  });
  return known?.memo?.['request'] === idempotencyKey;
}
