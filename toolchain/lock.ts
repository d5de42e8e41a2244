/**
 * Lock files that cannot outlive their owner. Each records the owner's pid and start time, so a lock left by a killed process
 * is taken over. Cache contents are built in a private folder and renamed into place, so there the lock only avoids duplicate
 * work and correctness does not depend on it.
 */
import { linkSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { identityOf, isAlive, type ProcessIdentity } from './process-identity.ts';

const POLL_MS = 250;

/** Runs `body` while holding the lock. If it has to wait, calls `onWait` once with the holder's pid. */
export async function withLock<T>(
  path: string,
  body: () => Promise<T>,
  options: { readonly onWait?: (pid: number) => void; readonly signal?: AbortSignal | undefined } = {},
): Promise<T> {
  mkdirSync(dirname(path), { recursive: true });
  const me = JSON.stringify({ ...identityOf(process.pid), nonce: crypto.randomUUID() });
  let notified = false;
  while (!tryLock(path, me)) {
    const owner = ownerOf(path);
    if (owner && !notified) options.onWait?.(owner.pid);
    notified ||= owner !== undefined;
    await sleep(POLL_MS, undefined, options.signal && { signal: options.signal });
  }
  try {
    return await body();
  } finally {
    if (contents(path) === me) rmSync(path, { force: true });
  }
}

/** Tries to take the lock by creating a hard link, which is atomic, so a reader never sees a partial lock file. */
function tryLock(path: string, me: string): boolean {
  const candidate = `${path}.${process.pid}.${crypto.randomUUID()}`;
  writeFileSync(candidate, me);
  try {
    linkSync(candidate, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    const held = contents(path);
    if (held !== undefined && !isHeld(held)) breakLock(path, held);
    return false;
  } finally {
    rmSync(candidate, { force: true });
  }
}

/** Removes a stale lock file. If another process has replaced it with a live lock meanwhile, puts that one back. */
function breakLock(path: string, stale: string): void {
  const removed = `${path}.stale.${crypto.randomUUID()}`;
  try {
    renameSync(path, removed);
    if (contents(removed) !== stale) linkSync(removed, path);
  } catch (error) {
    if (!['ENOENT', 'EEXIST'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  } finally {
    rmSync(removed, { force: true });
  }
}

function contents(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function parseOwner(text: string): ProcessIdentity | undefined {
  try {
    return JSON.parse(text) as ProcessIdentity;
  } catch {
    return undefined;
  }
}

function isHeld(text: string): boolean {
  const owner = parseOwner(text);
  return owner !== undefined && isAlive(owner);
}

function ownerOf(path: string): ProcessIdentity | undefined {
  const text = contents(path);
  return text === undefined ? undefined : parseOwner(text);
}
