/** Lists, explains and controls operations for Slack users, independently of the transport. */
import type { TemporalSession } from '../../connections/session.ts';
import { OperationHandle } from '../library/operation-handle.ts';
import { describeOperation, listOperations } from '../../planning/runs/operations.ts';
import { UnknownOperation } from '../../planning/runs/describe.ts';
import { renderExplanation, renderOperationList } from './blocks.ts';
import type { OperationBoardOptions } from './board.ts';
import type { SlackMessage } from './channel.ts';
import type { ModalMetadata } from './modal.ts';
import type { SlackPermissions } from './permissions.ts';
import { slackUserIdentity } from './text.ts';

const MAX_LISTED = 1_000;

export class OperationRequests {
  readonly #session: TemporalSession;
  readonly #permissions: SlackPermissions;
  readonly #link: OperationBoardOptions['link'];

  constructor(session: TemporalSession, permissions: SlackPermissions, link: OperationBoardOptions['link']) {
    this.#session = session;
    this.#permissions = permissions;
    this.#link = link;
  }

  async list(user: string): Promise<SlackMessage> {
    await this.#permissions.mustBeListed(user);
    return renderOperationList(await listOperations(this.#session.client, { limit: MAX_LISTED }));
  }

  async explain(id: string, user: string): Promise<SlackMessage> {
    await this.#permissions.mustBeListed(user);
    // Temporal may have deleted the operation. The handle then explains it from its record.
    const found = await describeOperation(this.#session.client, id).catch((error: unknown) => {
      if (error instanceof UnknownOperation) return undefined;
      throw error;
    });
    const operation = found?.operation ?? id;
    const { explanation, unpolled } = await new OperationHandle(this.#session, operation).explain();
    const view = {
      operation,
      explanation,
      progress: undefined,
      startedAt: found?.startedAt ?? explanation.startedAt,
      endedAt: found?.endedAt,
      link: found && this.#link(found),
    };
    return renderExplanation(view, unpolled);
  }

  /** Throws a `ClientError` unless the user may pause, resume, abort and answer operations of this type. */
  mayControl(type: string, user: string): Promise<void> {
    return this.#permissions.mustBeAllowed(user, 'decide', type);
  }

  /** Sends a pause, resume, abort or decision to an operation, and returns the operation's reply. */
  async control(
    { control, operation, question, choice = '', request }: ModalMetadata,
    reason: string,
    { user, name }: { readonly user: string; readonly name: string },
  ): Promise<string> {
    const handle = new OperationHandle(this.#session, operation);
    await this.mayControl((await handle.run()).type, user);
    const sender = { actor: slackUserIdentity(user), actorName: name, reason, requestId: request };
    if (control !== 'decide') return handle[control](sender);
    // The question is always named, so that a late click cannot answer a later question.
    return (await handle.answer(choice, { ...sender, question: question ?? '' })).reply;
  }
}
