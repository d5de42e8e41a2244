import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from '../connections/contexts.ts';
import type { ToolResolver } from './recipes/sources.ts';

/** The dependencies needed to prepare an operation request. */
export interface RequestDependencies {
  readonly context: ZonewrightContext;
  /** Returns the Temporal client. It connects on first use, so invalid requests are rejected without a connection. */
  readonly temporal: () => Promise<Client>;
  readonly tool: ToolResolver;
  readonly progress: (line: string) => void;
  /** Set if the operation's workflow is already running and plans itself, so that it does not count as another one. */
  readonly workflowId?: string | undefined;
}
