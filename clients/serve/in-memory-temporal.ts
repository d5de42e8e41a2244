/** A Temporal server that one command starts for itself, and whose state ends with it. */
import { ClientError } from '../../connections/errors.ts';
import { embeddedTemporalProcess } from './processes.ts';
import { SupervisedProcess } from './supervised-process.ts';

const CHECK_MS = 1_000;

export interface InMemoryTemporalOptions {
  /** The path of the `temporal` CLI. */
  readonly program: string;
  /** More flags for `temporal server start-dev`. */
  readonly flags?: readonly string[];
  /** Receives the server's output if it does not start. */
  readonly report: (line: string) => void;
  /** Called if the server ends after its start. */
  readonly onFailure: (error: ClientError) => void;
  /** What that error tells the user to do. */
  readonly remedy: string;
}

export class InMemoryTemporal {
  #server: SupervisedProcess | undefined;
  #check: NodeJS.Timeout | undefined;

  async start(
    settings: Parameters<typeof embeddedTemporalProcess>[0],
    { program, flags = [], report, onFailure, remedy }: InMemoryTemporalOptions,
  ): Promise<void> {
    const { command, ...definition } = embeddedTemporalProcess(settings, program, 'memory');
    const lines: string[] = [];
    const server = new SupervisedProcess({ ...definition, command: [...command, ...flags] }, (line) =>
      lines.push(line),
    );
    this.#server = server;
    try {
      await server.start();
    } catch (error) {
      await this.stop();
      for (const line of lines) report(line);
      throw error;
    }
    this.#check = setInterval(() => {
      const { lastExit } = server.status;
      if (lastExit !== undefined)
        onFailure(new ClientError('failed', `The temporary Temporal ${lastExit}; ${remedy}`));
    }, CHECK_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.#check);
    // It has nothing to save.
    await this.#server?.stop(0);
  }
}
