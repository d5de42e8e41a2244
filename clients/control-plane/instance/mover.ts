/**
 * Runs `serve` with the wanted settings. If they name another Temporal than the last ones did, it moves there:
 *
 * 1. Set up the new namespace, and check that no other control plane uses it.
 * 2. Keep serving until no operation is open.
 * 3. Stop `serve`, check again, and read the schedules. If an operation has started meanwhile, return to step 2.
 * 4. Start `serve` on the new Temporal, and create the schedules there.
 * 5. Once the record calls these settings healthy, clear the former Temporal.
 *
 * Nothing changes the former Temporal before step 5, so going back only has to start it again, and to clear the new one.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { contextPath, type ZonewrightContext } from '../../../connections/contexts.ts';
import {
  externalTemporalOf,
  temporalIdOf,
  type ServerSettings,
} from '../../../domain/control-plane/installation.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { dataFolder } from '../../serve/data-folder.ts';
import { writeAtomically } from '../../../connections/atomic-write.ts';
import { contextNameOf, type MachineHealth } from './serve-process.ts';

/** Settings are passed by their ids. */
export interface MoverHost {
  /** A file on the data volume. */
  readonly stateFile: string;
  readonly log: (line: string) => void;
  readSettings(id: string): Promise<ServerSettings>;
  /** A context that connects to the Temporal of these settings. */
  contextOf(settings: ServerSettings): ZonewrightContext;
  /** Starts `serve`, unless it runs with these settings. */
  serve(id: string): Promise<MachineHealth>;
  stop(): Promise<void>;
}

/** Later releases read this, so fields can only be added. */
interface MoveState {
  /** The settings with which `serve` was last started, and their Temporal. */
  readonly served: string;
  readonly temporalId: string;
  /** Recognizes the namespace of an external Temporal at another address. */
  readonly namespaceId?: string | undefined;
  /** What step 4 still has to create. */
  readonly schedules: readonly string[];
  /** The settings of each Temporal that step 5 still has to clear. */
  readonly left: readonly string[];
}

/** `control-plane update` goes back after this many restarts. */
const MAX_FAILURES = 3;
/** Longer than `serve` takes to start. */
const BROKEN_AFTER_MS = 2 * MINUTE;
const MAX_NAMED = 5;
/** How long a Temporal that hangs may delay the way back. */
const LAST_LIST_MS = 10_000;
/** Operations run without these processes, so the move still waits for them. */
const AUXILIARY_PROBLEM = /^(metrics|notify|slack) /;

/** Temporal's client takes memory that the machine cannot spare beside an embedded Temporal. */
const loadCalls = () => import('./namespace.ts');

const named = (names: readonly string[]): string =>
  names.slice(0, MAX_NAMED).join(', ') + (names.length > MAX_NAMED ? ' and more' : '');
const waitingFor = (open: readonly string[]): string =>
  `the move waits for open operations: ${named(open.map((id) => `"${id}"`))}`;

export class Mover {
  readonly #host: MoverHost;
  readonly #warnings: string[] = [];
  #state: MoveState | undefined;
  #attempt: { readonly wanted: string; failures: number; problem: string; namespaceId?: string } = {
    wanted: '',
    failures: 0,
    problem: '',
  };
  #unhealthySince: number | undefined;

  constructor(host: MoverHost) {
    this.#host = host;
    if (existsSync(host.stateFile))
      this.#state = JSON.parse(readFileSync(host.stateFile, 'utf8')) as MoveState;
  }

  /** Takes the next steps. Until the move is complete, the health has a problem that says why. */
  async converge(wanted: string, lastHealthy: string | undefined): Promise<MachineHealth> {
    if (this.#attempt.wanted !== wanted) this.#attempt = { wanted, failures: 0, problem: '' };
    const to = await this.#host.readSettings(wanted);
    const temporalId = temporalIdOf(to);
    const isLastHealthy = async (): Promise<boolean> =>
      lastHealthy !== undefined && temporalIdOf(await this.#host.readSettings(lastHealthy)) === temporalId;
    let state = this.#state ?? { served: wanted, temporalId, schedules: [], left: [] };
    if (state.temporalId !== temporalId) {
      const from = state;
      const isGoingBack = await isLastHealthy();
      const health = await this.#serve(state.served);
      const canTry = isGoingBack || this.#attempt.failures < MAX_FAILURES;
      const next = canTry
        ? await this.#leave(from, to, health, isGoingBack).catch(this.#fail)
        : this.#attempt.problem;
      if (typeof next === 'string') return { ...health, problems: [next], restarts: this.#attempt.failures };
      state = { ...next, temporalId, left: [...from.left, from.served] };
      this.#unhealthySince = undefined;
    }
    this.#save({ ...state, served: wanted });
    const health = await this.#serve(wanted);
    if (health.problems.length > 0) return health;
    const problem = await this.#arrive(to).catch(this.#fail);
    if (problem !== undefined) return { ...health, problems: [problem], restarts: this.#attempt.failures };
    if (state.left.length > 0 && (await isLastHealthy())) await this.#clearFormer();
    return { ...health, warnings: [...(health.warnings ?? []), ...this.#warnings] };
  }

  async #serve(settings: string): Promise<MachineHealth> {
    // Settings with which `serve` cannot even start must not block the way back.
    const health = await this.#host.serve(settings).catch((error: unknown): MachineHealth => {
      this.#host.log(reasonOf(error));
      return { problems: [reasonOf(error)], restarts: 0 };
    });
    this.#unhealthySince =
      health.problems.length > 0 ? (this.#unhealthySince ?? performance.now()) : undefined;
    return health;
  }

  #isBroken({ restarts }: MachineHealth): boolean {
    const since = this.#unhealthySince;
    return since !== undefined && (restarts >= MAX_FAILURES || performance.now() - since > BROKEN_AFTER_MS);
  }

  readonly #fail = (error: unknown): string => {
    this.#attempt.failures += 1;
    this.#attempt.problem = `cannot move to the other Temporal: ${reasonOf(error)}`;
    this.#host.log(this.#attempt.problem);
    return this.#attempt.problem;
  };

  /** Steps 1 to 3. Returns the state with which to go on, or what the move waits for. */
  async #leave(
    state: MoveState,
    to: ServerSettings,
    health: MachineHealth,
    isGoingBack: boolean,
  ): Promise<MoveState | string> {
    const namespaceId = isGoingBack ? undefined : await this.#prepareTarget(state, to);
    const next = { ...state, namespaceId, schedules: isGoingBack ? [] : state.schedules };
    if (namespaceId !== undefined && namespaceId === state.namespaceId) return next;
    if (health.problems.some((problem) => !AUXILIARY_PROBLEM.test(problem))) {
      const problems = `the present servers are not healthy (${health.problems.join('; ')})`;
      if (!this.#isBroken(health)) return `the move waits, because ${problems}`;
      if (isGoingBack) await this.#warnOfLostOperations(state.served);
      if (isGoingBack || to.temporal?.abandonsFormer) return next;
      throw new Error(`${problems}; --abandon moves without their open operations`);
    }
    const { exportSchedules, openOperations, withNamespace, withStoppedNamespace } = await loadCalls();
    const context = this.#host.contextOf(await this.#host.readSettings(state.served));
    const open = await withNamespace(context, openOperations);
    if (open.length > 0) return waitingFor(open);
    await this.#host.stop();
    return withStoppedNamespace(context, this.#host.log, async (client) => {
      const schedules = isGoingBack ? [] : [...(await exportSchedules(client)), ...state.schedules];
      const started = await openOperations(client);
      return started.length > 0 ? waitingFor(started) : { ...next, schedules };
    });
  }

  /** They cannot finish on broken servers, and waiting for them would keep the control plane down. */
  async #warnOfLostOperations(settings: string): Promise<void> {
    const { openOperations, withNamespace } = await loadCalls();
    const lost = await withNamespace(
      this.#host.contextOf(await this.#host.readSettings(settings)),
      (client) => client.withDeadline(Date.now() + LAST_LIST_MS, () => openOperations(client)),
    ).catch(() => []);
    if (lost.length === 0) return;
    const which = named(lost.map((id) => `"${id}"`));
    const warning = `the move has gone back, so the operations that are open on the other Temporal are lost: ${which}`;
    this.#host.log(warning);
    this.#warnings.push(warning);
  }

  /** Returns the id of an external Temporal's namespace. */
  async #prepareTarget(state: MoveState, to: ServerSettings): Promise<string | undefined> {
    if (externalTemporalOf(to) === undefined) return undefined;
    const { namespaceIdOf, setUpTemporalNamespace, signsOfUse, withNamespace } = await loadCalls();
    return (this.#attempt.namespaceId ??= await withNamespace(this.#host.contextOf(to), async (client) => {
      const { namespace } = await setUpTemporalNamespace(client);
      const id = await namespaceIdOf(client);
      const signs = id === state.namespaceId ? [] : await signsOfUse(client);
      if (signs.length === 0) return id;
      throw new Error(
        `namespace "${namespace}" is in use, by ${named(signs)}; expected a namespace without zonewright's workers, schedules and running workflows`,
      );
    }));
  }

  /** The rest of step 4. */
  async #arrive(settings: ServerSettings): Promise<undefined> {
    const state = this.#state!;
    const isExternal = externalTemporalOf(settings) !== undefined;
    if (
      state.schedules.length === 0 &&
      (!isExternal || (this.#attempt.namespaceId !== undefined && state.namespaceId !== undefined))
    )
      return;
    const { importSchedules, namespaceIdOf, withNamespace } = await loadCalls();
    await withNamespace(this.#host.contextOf(settings), async (client) => {
      await importSchedules(client, state.schedules);
      this.#attempt.namespaceId = await namespaceIdOf(client);
      this.#save({ ...state, schedules: [], namespaceId: this.#attempt.namespaceId });
    });
  }

  /** Step 5. It is tried once: the former Temporal has no workers, so its schedules run nothing. */
  async #clearFormer(): Promise<void> {
    const state = this.#state!;
    for (const id of state.left) {
      const settings = await this.#host.readSettings(id);
      if (temporalIdOf(settings) === state.temporalId) continue;
      const external = externalTemporalOf(settings);
      if (external !== undefined) {
        const { clearNamespace, namespaceIdOf, withNamespace } = await loadCalls();
        await withNamespace(this.#host.contextOf(settings), async (client) => {
          if ((await namespaceIdOf(client)) !== state.namespaceId) await clearNamespace(client);
        }).catch((error: unknown) => {
          const warning = `the former namespace "${external.namespace}" at ${external.address} may still have schedules and watches: ${reasonOf(error)}`;
          this.#host.log(warning);
          this.#warnings.push(warning);
        });
      }
      const name = contextNameOf(temporalIdOf(settings));
      for (const path of [dataFolder(name), contextPath(name)])
        rmSync(path, { recursive: true, force: true });
    }
    this.#save({ ...state, left: [] });
  }

  #save(state: MoveState): void {
    const text = JSON.stringify(state);
    if (text === JSON.stringify(this.#state)) return;
    writeAtomically(this.#host.stateFile, text, { mode: 0o600 });
    this.#state = state;
  }
}
