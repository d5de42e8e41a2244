/** The ways in which `test/zone/disturbed.test.ts` disturbs operations on an existing zone. */
import assert from 'node:assert/strict';
import { updateZoneBackupRetention } from '../../../planning/etcd/backups.ts';
import { withRetentionRules } from '../../../domain/etcd/retention-record.ts';
import { bringSandboxUp } from '../../../sandbox/up.ts';
import { sharedZone, ZONE } from '../../zone/shared-zone.ts';
import { runAborted } from './abort.ts';
import { faultsOf } from './call-faults.ts';
import { KILL_ROUNDS, killPointsOfRound } from './kill-points.ts';
import { drawnPoints, planKills } from './killed-runs.ts';
import { drawPoints } from '../../sampling.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from './laboratory.ts';
import type { Ended, Phase } from './run.ts';
import { problems, runScenario, type Mode } from './scenario.ts';
import { zoneWorkerIdentities } from './zone-hosts.ts';
import { zoneIdentity } from './zone-identity.ts';
import type { ZoneRow } from './zone-rows.ts';

type Log = (text: string) => void;

const ABORTED = 'aborted, then run';
const ZONE_MODES = {
  'activities run twice, calls fail': (zone, row) => zone.repeated(row),
  'workers are killed at every point': (zone, row, log) => zone.killedAtEveryPoint(row, log),
  'all at once': (zone, row, log) => zone.atOnce(row, log),
  [ABORTED]: (zone, row, log) => zone.aborted(row, log),
} as const satisfies Record<string, (zone: DisturbedZone, row: ZoneRow, log: Log) => Promise<unknown>>;

/** The modes in which a row is run, by name. */
export const modesOf = ({ skipsAbort }: ZoneRow) =>
  Object.entries(ZONE_MODES).filter(([name]) => name !== ABORTED || !skipsAbort);

export class DisturbedZone {
  readonly lab: Laboratory;
  readonly #references = new Map<string, Promise<readonly Phase[]>>();

  private constructor(lab: Laboratory) {
    this.lab = lab;
  }

  static async open(): Promise<DisturbedZone> {
    await sharedZone();
    const lab = await openLaboratory();
    // Keep all backups, so that no run depends on the backups that earlier runs left.
    await updateZoneBackupRetention(lab.context, ZONE, (record) =>
      withRetentionRules(record, { last: 1_000 }),
    );
    return new DisturbedZone(lab);
  }

  async close(): Promise<void> {
    await closeLaboratory(this.lab);
    // Restart the sandbox's own workers, which `openLaboratory` stopped, for other tests.
    await bringSandboxUp();
  }

  run({ steps }: ZoneRow, mode: Mode = {}): Promise<readonly Phase[]> {
    return runScenario(this.lab, {
      ...mode,
      zone: ZONE,
      phases: steps.map(({ type, prepare }) => [
        async (_lab, name) => ({ type, ...(await prepare(this.lab, ZONE, name)) }),
      ]),
    });
  }

  /** An undisturbed run of the row, once for all its modes. */
  async #referenceOf(row: ZoneRow): Promise<readonly Phase[]> {
    const known = this.#references.get(row.name) ?? this.run(row);
    this.#references.set(row.name, known);
    const reference = await known;
    assert.deepEqual(problems(reference, reference), []);
    return reference;
  }

  async repeated(row: ZoneRow): Promise<void> {
    const reference = await this.#referenceOf(row);
    const phases = await this.run(row, twice(reference));
    assert.deepEqual(problems(reference, phases), []);
    await this.#borderRanTwice(reference, phases);
  }

  async #killed(
    row: ZoneRow,
    log: Log,
    pointsOf: (ended: Ended) => readonly number[],
    mode: Mode = {},
  ): Promise<readonly Phase[]> {
    const reference = await this.#referenceOf(row);
    const { disturb, report } = planKills(this.lab.temporal, reference, pointsOf);
    const phases = await this.run(row, { ...mode, disturb });
    const { lines, tooFew } = report(phases);
    for (const line of lines) log(line);
    assert.deepEqual([...problems(reference, phases), ...tooFew], []);
    return phases;
  }

  async killedAtEveryPoint(row: ZoneRow, log: Log): Promise<void> {
    const reference = await this.#referenceOf(row);
    for (let round = 0; round < KILL_ROUNDS; round++)
      await this.#killed(row, log, await killPointsOfRound(this.lab.temporal, reference, round));
  }

  async atOnce(row: ZoneRow, log: Log): Promise<void> {
    const reference = await this.#referenceOf(row);
    await this.#borderRanTwice(reference, await this.#killed(row, log, drawnPoints, twice(reference)));
  }

  async aborted(row: ZoneRow, log: Log): Promise<void> {
    const reference = await this.#referenceOf(row);
    const events = reference.map(
      ({ ended: [one] }, n) =>
        drawPoints(`abort ${one?.type}`, 1, 4, row.steps[n]?.abortBy ?? (one?.events ?? 8) / 2)[0] ?? 4,
    );
    const all = await runAborted(this.lab, ZONE, row, events, 'twice');
    for (const { type, event, outcome } of all) log(`${type}: ${outcome}, after event ${event}`);
    assert.deepEqual(
      all.map(({ outcome, problems: found }) => ({ outcome, found })),
      row.steps.map(() => ({ outcome: 'aborted', found: [] })),
    );
  }

  /** Checks that the border's worker also ran each activity twice, if the row uses it. */
  async #borderRanTwice(reference: readonly Phase[], phases: readonly Phase[]): Promise<void> {
    const hosts = (of: readonly Phase[]) =>
      zoneWorkerIdentities(
        this.lab.temporal,
        of.flatMap(({ ended }) => ended.map(({ workflowId }) => workflowId)),
      );
    const usesBorder = (await hosts(reference)).length > 0;
    assert.deepEqual(await hosts(phases), usesBorder ? [zoneIdentity('twice')] : []);
  }
}

const twice = (reference: readonly Phase[]): Mode => ({
  variant: 'twice',
  faults: (n) => faultsOf(reference[n]?.calls ?? [], 'dropped'),
});
