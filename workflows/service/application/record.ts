/** Keeps the zone's `services.json` up to date during a release. All services of the application change in one write. */
import { recordedServicesOf, type ReleasePlan } from '../../../domain/plans/application/plan.ts';
import type { LivePlan } from '../../../domain/applications/release.ts';
import { WHOLE_DEPLOYMENT } from '../../../domain/discovery/deployment-pods.ts';
import { committedVersionOf } from '../../../domain/services/state/committed.ts';
import type { Generation, RecordedService } from '../../../domain/services/state/record.ts';
import type { Operation } from '../../runtime/operation.ts';
import { createServicesRecorder, type ServiceEntry, type ServicesRecorder } from '../record.ts';
import { credentialsOf, secretsOf } from '../../../domain/services/state/record.ts';

/** The pods of a Deployment, as the one generation of its service. */
export const podsOf = (version: string, count: number): Generation => ({
  generation: WHOLE_DEPLOYMENT,
  first: WHOLE_DEPLOYMENT,
  version,
  count,
});

type Recorded = Readonly<Record<string, RecordedService>>;

export class ReleaseRecorder {
  readonly #recorder: ServicesRecorder;
  readonly #plan: ReleasePlan;
  readonly #recorded: Recorded;
  readonly #entries: readonly (readonly [string, ServiceEntry])[];
  #isOpen = false;

  constructor(
    operation: Operation,
    place: { readonly bucket: string; readonly zone: string },
    plan: ReleasePlan,
    live: LivePlan,
    recorded: Recorded,
  ) {
    this.#recorder = createServicesRecorder(operation, place, recorded);
    this.#plan = plan;
    this.#recorded = recorded;
    this.#entries = recordedServicesOf(plan).map(({ service, spec, version, definition }, at) => [
      service,
      {
        spec,
        version,
        definition: { ...definition, publicNames: [...definition.publicNames] },
        generations: plan.withoutDeployment ? [] : [podsOf(version, live.deployments[at]?.count ?? 0)],
      },
    ]);
    operation.afterFailure(async ({ kept, stuck }) => {
      if (this.#isOpen && !kept && stuck.length === 0)
        await this.#recorder.note(
          Object.fromEntries(this.#entries.map(([service]) => [service, recorded[service] ?? null])),
        );
    });
  }

  /** Records the attempted specs beside the committed ones. */
  async begin(): Promise<void> {
    if (this.#entries.length === 0) return;
    const attempts = this.#entries.map(([service, entry]): [string, ServiceEntry] => {
      const before = this.#recorded[service];
      const committed = before && before.committed !== null ? committedVersionOf(before) : null;
      const former = before && { formerCredentials: credentialsOf(before), formerSecrets: secretsOf(before) };
      return [
        service,
        {
          ...before,
          ...entry,
          ...former,
          generations: before?.generations ?? entry.generations,
          // The routers keep the definition of a Deployment that goes until the commit.
          ...(this.#plan.withoutDeployment && before && { definition: before.definition }),
          committed,
          formerBundle: committed?.spec.from?.bundle,
        },
      ];
    });
    this.#isOpen = true;
    await this.#recorder.note(Object.fromEntries(attempts));
  }

  async finish(): Promise<void> {
    this.#isOpen = false;
    const superseded = this.#plan.superseded.flatMap((service) => {
      const one = this.#recorded[service];
      return one?.spec.from
        ? [
            [
              service,
              { ...one, spec: { ...one.spec, from: { ...one.spec.from, isSuperseded: true } } },
            ] as const,
          ]
        : [];
    });
    const { request, ended = [] } = this.#plan;
    const removed = [...request.removed.map(({ service }) => service), ...ended]
      .filter((name) => !this.#entries.some(([service]) => service === name))
      .map((service) => [service, null] as const);
    await this.#recorder.revise(Object.fromEntries([...this.#entries, ...removed]));
    if (superseded.length > 0) await this.#recorder.note(Object.fromEntries(superseded));
  }
}
