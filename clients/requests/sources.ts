import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { ToolResolver } from '../recipes/sources.ts';

/** The dependencies needed to prepare an operation request. */
export interface RequestDependencies {
  readonly context: ZonewrightContext;
  /** Connects on first use, so that invalid requests are rejected without a Temporal connection. */
  readonly temporal: () => Promise<Client>;
  readonly tool: ToolResolver;
  readonly progress: (line: string) => void;
}
