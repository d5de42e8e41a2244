import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 trade a little speed for memory, on a control-plane node where memory is scarce. Call it before loading large
 * modules, because a heap hardly shrinks again.
 */
export function keepHeapSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--optimize-for-size');
}
