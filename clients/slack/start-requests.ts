/** What people ask from Slack: a plan, a start, an explanation, a control. Knows nothing of how requests arrive. */
import { createHash } from 'node:crypto';
import type { Client } from '@temporalio/client';
import { z } from 'zod';
import { ClientError, EXIT } from '../../connections/errors.ts';
import type { Session } from '../../connections/session.ts';
import { personName } from '../../domain/text/people.ts';
import { ambiguousDuration } from '../duration.ts';
import { escaped, escapedLine, inline } from '../mrkdwn.ts';
import { controlOperation } from '../operations/controls.ts';
import { describeWorkflow } from '../operations/describe.ts';
import { explainOperation } from '../operations/explain.ts';
import { describeOperation, listOperations } from '../operations/operations.ts';
import type { Startable } from '../requests/request.ts';
import type { Sources } from '../requests/sources.ts';
import { startFields, type Asker } from '../requests/start-options.ts';
import { messageOf } from './blocks.ts';
import type { Message } from './channel.ts';
import { findCommand, usageOf, type StartCommand } from './commands.ts';
import type { Carried } from './modal.ts';
import type { Permissions } from './permissions.ts';
import type { SlackPolicy } from './policy.ts';
import { planBlocks } from './replies.ts';
import { cutEscaped, payload, section, slackActor } from './text.ts';
import { wordsOf } from './words.ts';

export interface Asking {
  readonly user: string;
  readonly name: string;
  /** Names this very request; the same when Slack delivers it again. */
  readonly trigger: string;
}

const approvalSchema = z.strictObject({ text: z.string(), hash: z.string(), request: z.string() });

/** An id that no other request has. */
export const requestId = (...parts: readonly string[]): string =>
  `slack-${createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, 32)}`;

const LONGEST_COMMAND = 1_500;
const DURATION_OPTIONS = new Set(['soak', 'question-deadline']);

export class Wishes {
  readonly #session: Session;
  readonly #permissions: Permissions;
  readonly #policy: SlackPolicy;
  readonly #commands: readonly StartCommand[];
  readonly #sources: Sources;

  constructor(
    session: Session,
    permissions: Permissions,
    policy: SlackPolicy,
    commands: readonly StartCommand[],
    tool: Sources['tool'],
  ) {
    this.#session = session;
    const { context, client } = session;
    this.#sources = { context, tool, temporal: () => Promise.resolve(client), progress: () => undefined };
    this.#permissions = permissions;
    this.#policy = policy;
    this.#commands = commands;
  }

  /** Whatever was typed after `/zonewright`. */
  async command(text: string, asking: Asking): Promise<Message> {
    if (text.length > LONGEST_COMMAND)
      throw new ClientError(EXIT.usage, 'Cannot read a command of this length');
    const { words } = wordsOf(text);
    const [verb = 'help', id = ''] = words;
    if (verb === 'help') return this.#help();
    if (verb === 'list' && words.length === 1) return this.#list(asking);
    if (verb === 'explain' && words.length === 2) return this.#explain(id, asking);
    return this.#plan(text, asking);
  }

  /** Starts what the person has seen the plan of; another plan by now is shown instead. */
  async approved(value: string, asking: Asking): Promise<Message> {
    const { text, hash, request: wish } = approvalSchema.parse(JSON.parse(value));
    const { request, asker } = await this.#prepare(text, asking);
    if (request.hash !== hash) {
      return this.#planMessage(request, text, asking, ':warning: The plan has changed since you saw it:');
    }
    await startOnce(this.#session.client, request, asker, wish);
    const done = `Started ${inline(request.id)}: it goes on in <#${this.#policy.channel}>`;
    return { text: done, blocks: [section(done)] };
  }

  /** @throws {ClientError} when the person may not do this to operations of the type that the message showed */
  async mayControl(operation: string, { user }: Pick<Asking, 'user'>): Promise<void> {
    const { type } = await describeOperation(this.#session.client, operation);
    await this.#permissions.mustBeAllowed(user, 'decide', type);
  }

  /** @returns the operation's answer */
  async control(wish: Carried, reason: string, asking: Omit<Asking, 'trigger'>): Promise<string> {
    await this.mayControl(wish.operation, asking);
    const { control, operation, question, choice, request } = wish;
    const by = { actor: slackActor(asking.user), actorName: asking.name, reason };
    const what = control === 'decide' ? { question: question ?? '', choice: choice ?? '' } : {};
    return controlOperation(this.#session.client, operation, control, { ...by, ...what }, request);
  }

  async #plan(text: string, asking: Asking): Promise<Message> {
    const { request } = await this.#prepare(text, asking);
    const notes = [...wordsOf(text).options]
      .filter(([name]) => DURATION_OPTIONS.has(name))
      .flatMap(([, value]) => ambiguousDuration(value) ?? []);
    const note = notes.length === 0 ? undefined : `:warning: ${escaped(notes.join('; '))}`;
    return this.#planMessage(request, text, asking, note);
  }

  #planMessage(request: Startable, text: string, asking: Asking, note?: string): Message {
    const wish = requestId(asking.trigger, request.hash);
    const value = payload({ text, hash: request.hash, request: wish });
    return { text: request.question, blocks: planBlocks(request, value, note) };
  }

  async #prepare(
    text: string,
    { user, name }: Asking,
  ): Promise<{ readonly request: Startable; readonly asker: Asker }> {
    const said = wordsOf(text);
    const { command, args } = findCommand(this.#commands, said);
    await this.#permissions.mustBeAllowed(user, 'start', command.type);
    const { options } = said;
    const fields = startFields((option) => options.get(option));
    const asker = { actor: slackActor(user), actorName: name, ...fields };
    const request = await command.prepare(this.#sources, { words: args, options, policy: this.#policy });
    return { request, asker };
  }

  async #explain(id: string, { user }: Asking): Promise<Message> {
    await this.#permissions.mustBeListed(user);
    const { client } = this.#session;
    const { operation, startedAt, endedAt } = await describeOperation(client, id);
    const { explanation, unpolled } = await explainOperation(client, id);
    const { text, blocks } = messageOf({ operation, explanation, progress: undefined, startedAt, endedAt });
    const notes = unpolled.map(
      (queue) => `:warning: No worker polls ${inline(queue)}: what waits there does not move.`,
    );
    const last = explanation.decisions.map(
      ({ question, choice, ...by }) =>
        `${escaped(personName(by))} decided ${inline(choice)} of ${inline(question)}`,
    );
    const more = [...notes, ...last].map(section);
    return { text, blocks: [...blocks, ...more] };
  }

  async #list({ user }: Asking): Promise<Message> {
    await this.#permissions.mustBeListed(user);
    const open = await listOperations(this.#session.client, { limit: 30 });
    const lines = open.map(
      ({ id, type, state, headline = '' }) => `*${state}* ${type} ${inline(id)} ${escapedLine(headline)}`,
    );
    return plain(lines.length === 0 ? 'No operation is open' : lines.join('\n'));
  }

  #help(): Message {
    const looks = ['/zonewright list', '/zonewright explain <operation>'];
    const usages = [...looks, ...this.#commands.map(usageOf)].map((line) => inline(line));
    return plain(usages.join('\n'));
  }
}

export const plain = (text: string): Message => ({
  text: cutEscaped(text, 1_000),
  blocks: [section(text)],
});

/** Starts it, unless this very wish has started it already. */
export async function startOnce(
  client: Client,
  request: Startable,
  asker: Asker,
  wish: string,
): Promise<void> {
  if (await startedBy(client, request.id, wish)) return;
  try {
    await request.start(client, asker, wish);
  } catch (error) {
    if (!(error instanceof ClientError) || error.exitCode !== EXIT.refused) throw error;
    if (!(await startedBy(client, request.id, wish))) throw error;
  }
}

async function startedBy(client: Client, id: string, wish: string): Promise<boolean> {
  const known = await describeWorkflow(client, id).catch((error: unknown) => {
    if (error instanceof ClientError) return undefined;
    throw error;
  });
  return known?.memo?.['request'] === wish;
}
