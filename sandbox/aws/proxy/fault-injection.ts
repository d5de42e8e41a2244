/** Applies injected faults before and after a call is handled. */
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { AwsError } from './call.ts';
import { throttleError } from './faults.ts';
import type { FaultEffect } from './faults.ts';

/** Thrown after a fault has dropped the connection, so no response can be sent. */
export class ConnectionDroppedError extends Error {}

export interface CallWithInjectedFaults<T> {
  readonly service: string;
  readonly effects: readonly FaultEffect[];
  readonly socket: Socket;
  /** Buffers the request body, so that the call can still be handled after the connection is dropped. */
  readonly detach: () => Promise<void>;
  readonly work: () => Promise<T>;
  /** Releases a result that will not be sent. */
  readonly discard: (result: T) => Promise<void>;
}

/** @throws {ConnectionDroppedError} if a fault drops the connection; {AwsError} if a fault fails the call */
export async function runWithFaults<T>(call: CallWithInjectedFaults<T>): Promise<T> {
  const { service, effects, socket, work } = call;
  for (const effect of effects) await before(service, effect, socket);
  const delayed = effects.find((effect) => effect.kind === 'delay-effect');
  if (delayed !== undefined) {
    await call.detach();
    socket.destroy();
    await sleep(delayed.ms);
    await call.discard(await work());
    throw new ConnectionDroppedError();
  }
  const result = await work();
  for (const effect of effects) {
    if (effect.kind === 'timeout-after') {
      await call.discard(result);
      await holdThenDrop(socket, effect.holdMs);
    }
    if (effect.kind === 'error' && effect.when === 'after') {
      await call.discard(result);
      throw new AwsError(effect.code, effect.message ?? 'Injected after the effect', effect.status);
    }
  }
  return result;
}

async function before(service: string, effect: FaultEffect, socket: Socket): Promise<void> {
  if (effect.kind === 'latency') await sleep(effect.ms);
  if (effect.kind === 'timeout-before') await holdThenDrop(socket, effect.holdMs);
  if (effect.kind === 'throttle') {
    const { code, message, status } = throttleError(service);
    throw new AwsError(code, message, status);
  }
  if (effect.kind === 'error' && effect.when === 'before') {
    throw new AwsError(effect.code, effect.message ?? 'Injected before the effect', effect.status);
  }
}

async function holdThenDrop(socket: Socket, ms: number): Promise<never> {
  const closed = new AbortController();
  socket.once('close', () => closed.abort());
  if (!socket.destroyed) await sleep(ms, undefined, { signal: closed.signal }).catch(() => undefined);
  socket.destroy();
  throw new ConnectionDroppedError();
}
