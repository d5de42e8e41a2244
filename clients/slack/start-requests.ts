/**
 * Plans and starts operations for Slack users, independently of the transport. The bot keeps no state between a plan and
 * the click on its button: the button carries the command, which is planned again and compared with what the user saw.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { readProofPublicKey } from '../../connections/proofs.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { cadenceText, type Cadence } from '../../domain/schedules.ts';
import { ambiguousDurationWarning } from '../../planning/input/duration.ts';
import { OperationHandle } from '../library/operation-handle.ts';
import { requestIdOf, startRequest } from '../library/start-request.ts';
import { escapeMrkdwn, inlineCode } from '../mrkdwn.ts';
import { UnknownOperation } from '../../planning/runs/describe.ts';
import type { OperationCommand, ReadCommand } from '../runs/operation-commands.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { parseStartOptions, type Requester } from '../runs/start-options.ts';
import { cadenceFromOptions } from '../schedules/cadence-options.ts';
import type { SlackMessage } from './channel.ts';
import {
  findCommand,
  hasDestructiveOption,
  optionText,
  parseCommand,
  settingOption,
  withResolvedPaths,
  type ParsedCommand,
} from './commands.ts';
import { splitSlashCommand } from './parse-command.ts';
import type { SlackPermissions } from './permissions.ts';
import type { SlackPolicy } from './policy.ts';
import {
  commandHelpMessage,
  helpMessage,
  plainSlackMessage,
  planMessage,
  slackErrorText,
  startButtons,
} from './replies.ts';
import { encodeSlackPayload, slackUserIdentity } from './text.ts';
import { answerReadCommand } from './read-requests.ts';

export interface SlackSender {
  readonly user: string;
  readonly name: string;
  /** Slack's trigger id, which is the same when Slack redelivers the request. */
  readonly trigger: string;
}

/** The value of a button under a plan. */
const buttonSchema = z.strictObject({
  /** The command as the user typed it. */
  text: z.string(),
  /** Hash of the plan that the user saw. Absent on the button that shows the plan after a bake. */
  hash: z.string().optional(),
  /** Workflow ids that the button starts. Absent whenever `hash` is. */
  ids: z.array(z.string()).optional(),
  /** Set if the button starts only the bake that the command needs first. */
  bakes: z.literal(true).optional(),
  /** Idempotency key. */
  request: z.string(),
});
type ButtonValue = z.output<typeof buttonSchema>;

interface PlannedCommand {
  readonly text: string;
  readonly requests: readonly OperationRequest[];
  /** The bake that must finish before the plan is final. */
  readonly bake: OperationRequest | undefined;
  readonly requester: Requester;
  /** Set if the command creates or updates a schedule. */
  readonly cadence: Cadence | undefined;
  readonly isPlanOnly: boolean;
  /** Warnings that the CLI would print on stderr. Starting a request can add more. */
  readonly warnings: string[];
}

/** Derives an idempotency key from the parts that identify a request. */
export const slackIdempotencyKey = (...parts: readonly string[]): string =>
  `slack-${createHash('sha256').update(parts.join('\n')).digest('hex').slice(0, 32)}`;

const MAX_COMMAND_LENGTH = 1_500;
/** Progress lines that are of no interest once the reply is sent. */
const ROUTINE_PROGRESS = /^(packing|uploading|comparing) /;

export class SlackRequestHandler {
  readonly #session: TemporalSession;
  readonly #permissions: SlackPermissions;
  readonly #policy: SlackPolicy;
  readonly #commands: readonly (OperationCommand | ReadCommand)[];
  readonly #tool: RequestDependencies['tool'];

  constructor(
    session: TemporalSession,
    permissions: SlackPermissions,
    policy: SlackPolicy,
    commands: readonly (OperationCommand | ReadCommand)[],
    tool: RequestDependencies['tool'],
  ) {
    this.#session = session;
    this.#permissions = permissions;
    this.#policy = policy;
    this.#commands = commands;
    this.#tool = tool;
  }

  /** Handles the text typed after `/zonewright`, other than `list` and `explain`. */
  async command(text: string, sender: SlackSender): Promise<SlackMessage> {
    if (text.length > MAX_COMMAND_LENGTH)
      throw new ClientError('usage', `Cannot read a command longer than ${MAX_COMMAND_LENGTH} characters`);
    const words = splitSlashCommand(text);
    const [verb = 'help', ...rest] = words;
    if (verb === 'help' && rest.length === 0) return helpMessage(this.#commands);
    if (verb === 'help' || words.includes('--help'))
      return commandHelpMessage(findCommand(this.#commands, verb === 'help' ? rest : words));
    const command = findCommand(this.#commands, words);
    if ('prepare' in command) return showPlan(await this.#plan(text, sender), sender);
    await this.#permissions.mustBeListed(sender.user);
    return answerReadCommand(this.#session.context, sender.user, parseCommand([command], words));
  }

  /** Starts the plan that the user approved. If the plan has changed since, shows the new plan instead. */
  async approved(value: string, sender: SlackSender): Promise<SlackMessage> {
    const button = buttonSchema.parse(JSON.parse(value));
    // Checked before planning, because a started operation changes the plan or makes planning fail.
    if (await this.#hasStarted(button)) return this.#startedMessage(button, button.ids ?? [], []);
    const planned = await this.#plan(button.text, sender);
    if (button.hash === undefined) return this.#continueAfterBake(planned, sender);
    const { hash, ids } = approvalOf(planned);
    if (hash !== button.hash || ids.join() !== button.ids?.join())
      return showPlan(planned, sender, [':warning: The plan has changed since you saw it:']);
    if (!isStartable(planned)) return showPlan(planned, sender);
    if (planned.cadence !== undefined) return this.#schedule(planned, planned.cadence);
    return this.#start(planned, button);
  }

  async #plan(text: string, { user, name }: SlackSender): Promise<PlannedCommand> {
    const words = splitSlashCommand(text);
    const parsed = parseCommand(
      this.#commands.filter((one) => 'prepare' in one),
      words,
    );
    await this.#mayPlan(user, parsed);
    const { command, args, options } = withResolvedPaths(parsed, this.#policy);
    const fields = parseStartOptions((option) => optionText(parsed, option));
    const cadence = cadenceFromOptions(options);
    const warnings = words.flatMap((word) => ambiguousDurationWarning(word.replace(/^--[\w-]+=/, '')) ?? []);
    const { context, client } = this.#session;
    const sources: RequestDependencies = {
      context,
      tool: this.#tool,
      temporal: () => Promise.resolve(client),
      progress: (line) => void (ROUTINE_PROGRESS.test(line) || warnings.push(line)),
    };
    const requests = await command.prepare(sources, args, options);
    const bake = requests.find(({ needs }) => needs !== undefined)?.needs?.bake;
    const isPlanOnly = command.isPlanOnly || options['plan'] === true;
    for (const { type } of isPlanOnly ? [] : requests.concat(bake ?? [])) {
      await this.#permissions.mustBeAllowed(user, 'start', type);
      if (hasDestructiveOption(parsed))
        await this.#permissions.mustBeAllowed(user, 'start-destructive', type);
      // Superseding a roll aborts it.
      if (options['supersede'] === true) await this.#permissions.mustBeAllowed(user, 'decide', type);
    }
    if (!isPlanOnly) await this.#assertNoPolicyBypass(parsed);
    const requester = { actor: slackUserIdentity(user), actorName: name, ...fields };
    return { text, requests, bake, requester, cadence, isPlanOnly, warnings };
  }

  /** Planning reads files and zones, so the user must be allowed to start at least one of the command's types. */
  async #mayPlan(user: string, { command }: ParsedCommand): Promise<void> {
    await Promise.any(
      command.types.map((type) => this.#permissions.mustBeAllowed(user, 'start', type)),
    ).catch(({ errors }: AggregateError) => Promise.reject(errors[0] as Error));
  }

  /** The bot writes a setting with its own AWS identity, so the approval policy could not check the Slack user. */
  async #assertNoPolicyBypass(parsed: ParsedCommand): Promise<void> {
    const option = settingOption(parsed);
    if (option === undefined) return;
    const { context } = this.#session;
    if ((await withAws(context, (aws) => readProofPublicKey(aws, context.store.bucket))) === undefined)
      return;
    throw new ClientError(
      'refused',
      `Cannot use --${option} from Slack: the environment has an approval policy`,
      {
        expectation: `"zonewright ${parsed.command.name}" in a terminal, with your own AWS identity`,
      },
    );
  }

  async #hasStarted({ ids = [], request }: ButtonValue): Promise<boolean> {
    const keys = await Promise.all(ids.map((id) => requestIdOf(this.#session, id)));
    return keys.length > 0 && keys.every((key) => key === request);
  }

  /** Starts the bake, or else all operations at once, as `--detach` does. They queue for the zone lock. */
  async #start(
    { requests, bake, requester, warnings }: PlannedCommand,
    button: ButtonValue,
  ): Promise<SlackMessage> {
    // A bake needs no approval, so `--ask` applies only to the operation that follows it.
    const { approvedPlan: _ask, ...bakeRequester } = requester;
    const planWarnings = warnings.length;
    const started: string[] = [];
    try {
      for (const request of bake === undefined ? requests : [bake]) {
        const { id } = await startRequest(
          this.#session,
          request,
          bake === undefined ? requester : bakeRequester,
          button.request,
          (line) => warnings.push(line),
        );
        started.push(id);
      }
    } catch (error) {
      if (started.length === 0) throw error;
      return this.#startedMessage(button, started, [
        'The other operations were not started.',
        slackErrorText(error),
      ]);
    }
    return this.#startedMessage(button, started, warnings.slice(planWarnings).map(warningNote));
  }

  #startedMessage(
    { text, bakes, request }: ButtonValue,
    ids: readonly string[],
    notes: readonly string[],
  ): SlackMessage {
    const started = `Started ${ids.map(inlineCode).join(', ')}: follow ${ids.length === 1 ? 'it' : 'them'} in <#${this.#policy.channel}>`;
    return bakes
      ? waitForBakeMessage(started, { text, request })
      : plainSlackMessage([started, ...notes].join('\n'));
  }

  async #continueAfterBake(planned: PlannedCommand, sender: SlackSender): Promise<SlackMessage> {
    const { bake, text } = planned;
    if (bake === undefined) return showPlan(planned, sender);
    const run = await new OperationHandle(this.#session, bake.id).run().catch((error: unknown) => {
      if (!(error instanceof UnknownOperation)) throw error;
    });
    if (run?.isOpen !== true)
      return showPlan(planned, sender, [':warning: The bake has failed, or its recipe has changed.']);
    // The new button needs a new key, because the bot ignores a second click on the same button.
    const request = slackIdempotencyKey(sender.trigger);
    return waitForBakeMessage(`:hourglass: ${inlineCode(bake.id)} is still running.`, { text, request });
  }

  async #schedule({ requests, requester }: PlannedCommand, cadence: Cadence): Promise<SlackMessage> {
    const { putSchedule } = await import('../schedules/put-schedule.ts');
    const { saveScheduleCopy } = await import('../schedules/stored-schedules.ts');
    const { actor: _actor, actorName: _name, ...fields } = requester;
    const lines: string[] = [];
    for (const request of requests) {
      const { created, kept } = await putSchedule(this.#session.client, request, cadence, fields);
      await saveScheduleCopy(this.#session.context, kept);
      lines.push(
        `${created ? 'Created' : 'Updated'} schedule ${inlineCode(request.id)}: ${request.type} ${escapeMrkdwn(cadenceText(cadence))}`,
      );
    }
    return plainSlackMessage(lines.join('\n'));
  }
}

/** What a click on the button under a plan approves. */
function approvalOf({ requests, bake }: PlannedCommand): { readonly hash: string; readonly ids: string[] } {
  const next = bake === undefined ? requests : [bake];
  const hashes = next.map(({ hash }) => hash);
  return {
    hash: hashes.length > 1 ? slackIdempotencyKey(...hashes) : hashes.join(),
    ids: next.map(({ id }) => id),
  };
}

const isStartable = ({ requests, isPlanOnly }: PlannedCommand): boolean =>
  !isPlanOnly && requests.some(({ already }) => already === undefined);

const warningNote = (warning: string): string => `:warning: ${escapeMrkdwn(warning)}`;

/** A reply with the button that shows a command's final plan. */
function waitForBakeMessage(status: string, value: Pick<ButtonValue, 'text' | 'request'>): SlackMessage {
  const message = plainSlackMessage(
    `${status}\nWhen the image is baked, click Continue or send the command again to see and start the final plan.`,
  );
  const next = startButtons({ label: 'Continue', value: encodeSlackPayload(value) });
  return { ...message, blocks: [...message.blocks, next] };
}

function showPlan(
  planned: PlannedCommand,
  { trigger }: SlackSender,
  firstNotes: readonly string[] = [],
): SlackMessage {
  const { text, requests, bake, cadence, isPlanOnly, warnings } = planned;
  const notes = [...firstNotes, ...warnings.map(warningNote)];
  if (!isStartable(planned))
    return planMessage({ requests, notes: isPlanOnly ? notes : [...notes, 'There is nothing to do.'] });
  const { hash, ids } = approvalOf(planned);
  const value: ButtonValue = {
    text,
    hash,
    ids,
    request: slackIdempotencyKey(trigger, hash),
    ...(bake && { bakes: true }),
  };
  const withButton = (label: string, ...more: string[]): SlackMessage =>
    planMessage({
      requests,
      notes: [...notes, ...more],
      button: { label, value: encodeSlackPayload(value) },
    });
  if (bake !== undefined)
    return withButton(
      'Bake the image',
      'The image must be baked first. You approve the final plan after the bake.',
    );
  if (cadence !== undefined)
    return withButton(
      'Schedule',
      `This creates or replaces a schedule that runs ${escapeMrkdwn(cadenceText(cadence))}.`,
    );
  return withButton('Start');
}
