import { Context } from '@temporalio/activity';
import { createHash } from 'node:crypto';
import { resources, type Kind } from '../../domain/resources/index.ts';
import { ownerTags, type Owner } from '../../domain/resources/resource.ts';
import type { HandlerContext } from './handler-types.ts';

/** Returns the idempotency token of a step, which is the same in every attempt. */
export const stepIdempotencyToken = (owner: Owner): string =>
  createHash('sha256')
    .update(JSON.stringify([owner.operation, owner.step, owner.incarnation]))
    .digest('hex');

export function createHandlerContext(kind: Kind, owner: Owner): HandlerContext {
  const { info, cancellationSignal } = Context.current();
  // AWS rejects a reused client token unless the request is identical, so the attempt tag must not change.
  const attempt = resources[kind].identity === 'token' ? 1 : info.attempt;
  return {
    owner,
    token: stepIdempotencyToken(owner),
    tags: ownerTags(owner, attempt),
    signal: cancellationSignal,
  };
}

/** Calls `read`. During a drift check, which describes many resources, caches the result under `key`. */
export function readWithDriftCheckCache<T>(
  { survey }: HandlerContext,
  key: unknown,
  read: () => Promise<T>,
): Promise<T> {
  const answer = (survey?.get(key) as Promise<T> | undefined) ?? read();
  survey?.set(key, answer);
  return answer;
}
