import { Context } from '@temporalio/activity';
import { createHash } from 'node:crypto';
import { resources, type Kind } from '../../domain/resources/index.ts';
import { ownerTags, type Owner } from '../../domain/resources/resource.ts';
import type { HandlerContext } from './handler-types.ts';

export const stepToken = (owner: Owner): string =>
  createHash('sha256')
    .update(JSON.stringify([owner.operation, owner.step, owner.incarnation]))
    .digest('hex');

export function contextOf(kind: Kind, owner: Owner): HandlerContext {
  const { info, cancellationSignal } = Context.current();
  // A request is the same for its token in every attempt, tags included, or AWS refuses it.
  const attempt = resources[kind].identity === 'token' ? 1 : info.attempt;
  return { owner, token: stepToken(owner), tags: ownerTags(owner, attempt), signal: cancellationSignal };
}

/** Runs `read`, caching the result under `key` if the context has a `survey` cache. */
export function surveyed<T>({ survey }: HandlerContext, key: unknown, read: () => Promise<T>): Promise<T> {
  const answer = (survey?.get(key) as Promise<T> | undefined) ?? read();
  survey?.set(key, answer);
  return answer;
}
