/** Runs a command with the Temporal client of the current context, then closes the connection. */
import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from './contexts.ts';

export interface TemporalSession {
  readonly context: ZonewrightContext;
  readonly client: Client;
}

export async function withTemporal<T>(body: (session: TemporalSession) => Promise<T>): Promise<T> {
  const { loadContext } = await import('./contexts.ts');
  const context = loadContext();
  const { connectTemporal } = await import('./temporal.ts');
  const client = await connectTemporal(context);
  try {
    return await body({ context, client });
  } finally {
    await client.connection.close();
  }
}
