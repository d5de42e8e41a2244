/** Takes the place of `node:test`, which cannot run a test twice. It has no hooks and no mocks: pure tests need neither. */
import { createContext, Script } from 'node:vm';

export interface CollectedTest {
  readonly name: string;
  readonly body: (context: object) => unknown;
  readonly timeoutMs?: number;
}

const TIMED_OUT = 'ERR_SCRIPT_EXECUTION_TIMEOUT';

const declared: CollectedTest[] = [];
const testsByUrl = new Map<string, CollectedTest[]>();

export function test(name: string, ...rest): void {
  if (!rest[0].skip) declared.push({ name, body: rest.at(-1) });
}

export function suite(_name: string, ...rest): void {
  if (!rest[0].skip) rest.at(-1)();
}

export const describe = suite;

export async function testsOf(url: string): Promise<CollectedTest[]> {
  await import(url);
  if (!testsByUrl.has(url)) testsByUrl.set(url, declared.splice(0));
  return testsByUrl.get(url);
}

/** Only a script's timeout can interrupt an endless loop. */
const call = new Script('body({ diagnostic() {} })');
const callContext = createContext();

/** Runs a test, and returns `undefined` if it passes. */
export async function failureOf({
  body,
  timeoutMs = 60_000,
}: CollectedTest): Promise<{ error: unknown; isTimeout: boolean } | undefined> {
  const deadline = Promise.withResolvers();
  const timer = setTimeout(deadline.reject, timeoutMs, { code: TIMED_OUT });
  try {
    callContext.body = body;
    await Promise.race([call.runInContext(callContext, { timeout: timeoutMs }), deadline.promise]);
    return undefined;
  } catch (error) {
    return { error, isTimeout: error?.code === TIMED_OUT };
  } finally {
    clearTimeout(timer);
  }
}
