/** Answers the commands that only look, with the text that the CLI prints. */
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { userOf } from '../../domain/approvals/permissions.ts';
import { UserRights } from '../../domain/users/rights.ts';
import { ClientError } from '../../connections/errors.ts';
import { outputMessage } from './replies.ts';
import { slackUserIdentity } from './text.ts';
import type { SlackMessage } from './channel.ts';
import type { ReadCommand } from '../runs/operation-commands.ts';
import type { ParsedCommand } from './commands.ts';

export async function answerReadCommand(
  { people = {}, approvals }: ZonewrightContext,
  user: string,
  { command, args, options }: ParsedCommand<ReadCommand>,
): Promise<SlackMessage> {
  if (approvals !== undefined) {
    const person = userOf(approvals, slackUserIdentity(user));
    const rights = new UserRights(person, people[person]?.may ?? 'view', approvals);
    const zone = args[command.arguments.findIndex((argument) => argument.name() === 'zone')] as
      string | undefined;
    if (!rights.mayQuery(command.audience, zone))
      throw new ClientError(
        'refused',
        `Cannot run "${command.name}": ${rights.denial(`see that in ${zone ?? 'all zones'}`)}`,
      );
  }
  return outputMessage(await command.read(args, options));
}
