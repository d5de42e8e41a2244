import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { ToolResolver } from '../recipes/sources.ts';

/** The dependencies needed to prepare an operation request. */
export interface RequestDependencies {
  readonly context: ZonewrightContext;
  /** Returns the Temporal client. It connects on first use, so invalid requests are rejected without a connection. */
  readonly temporal: () => Promise<Client>;
  readonly tool: ToolResolver;
  readonly progress: (line: string) => void;
}
