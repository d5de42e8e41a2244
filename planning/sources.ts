import type { Client } from '@temporalio/client';
import type { ZonewrightContext } from '../connections/contexts.ts';
import type { Cadence } from '../domain/schedules.ts';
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

/** What a front end adds to a short input. */
export interface PlanningOptions {
  /** Names the input in error messages. */
  readonly what: string;
  /** Set if the operation is to be scheduled instead of started. */
  readonly cadence?: Cadence | undefined;
  /** How many machines join, each in an operation of its own. */
  readonly count?: number | undefined;
  /** Set if a clean-up also covers what is half done in the zones, with an operation for each. */
  readonly searchesZones?: boolean | undefined;
}
