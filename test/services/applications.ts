/** Releases applications in a zone without machines, with the planning of the CLI and the real workflows. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { planServiceRelease } from '../../domain/plans/application/plan.ts';
import { parse } from '../../domain/input/parse.ts';
import { formatServicesApplyPlan, planApply } from '../../domain/plans/service/apply.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { serializeServicesSpec, servicesSchema } from '../../domain/services/spec/spec.ts';
import { inApplication } from '../../planning/services/applications-in-zone.ts';
import { compareWithZone } from '../../planning/applications/live-plan.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { deadlineMs } from '../waiting.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { control } from '../workflows/toy-runtime.ts';
import { asYaml, read } from './read-manifests.ts';
import type { V1Pod, V1PodList } from '@kubernetes/client-node';
import type { WorkflowHandle } from '@temporalio/client';
import type { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import type { ServiceHarness } from './harness.ts';
import type { DesiredService } from '../../domain/plans/service/change.ts';
import type { RequestDependencies } from '../../planning/sources.ts';

type Objects = readonly object[];

export interface Settings {
  /** By service, further keys of a services file. */
  readonly more?: Readonly<Record<string, object>>;
  readonly prune?: boolean;
  readonly only?: readonly string[];
  readonly options?: object;
  readonly inheritedCounts?: Readonly<Record<string, number>>;
}

interface StartSettings extends Settings {
  readonly onFailure?: string;
  readonly planned?: Awaited<ReturnType<TestApplication['plan']>>;
}

/** Runs kubectl or Helm against the zone. */
export async function runTool(
  zone: HollowZone,
  tool: 'kubectl' | 'helm',
  args: readonly string[],
  input = '',
) {
  const running = promisify(execFile)(
    await obtainToolByName(tool),
    [`--kubeconfig=${zone.kubeconfig}`, ...args],
    { maxBuffer: 2 ** 28, timeout: deadlineMs(300) },
  );
  running.child.stdin?.on('error', () => undefined).end(input);
  return (await running).stdout.trim();
}

/** The application in one namespace. What it asserts on is read with kubectl. */
export class TestApplication {
  readonly namespace: string;
  readonly #lab: ServiceHarness<HollowZone>;

  constructor(lab: ServiceHarness<HollowZone>, namespace: string) {
    this.#lab = lab;
    this.namespace = namespace;
  }

  kubectl(...args: string[]) {
    return runTool(this.#lab.zone, 'kubectl', [`--namespace=${this.namespace}`, ...args]);
  }

  async kubectlApply(objects: Objects, ...flags: string[]) {
    const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: this.namespace } };
    await runTool(
      this.#lab.zone,
      'kubectl',
      [`--namespace=${this.namespace}`, 'apply', '-f', '-', ...flags],
      asYaml([namespace, ...objects]),
    );
  }

  async get(kind: string, name: string) {
    const text = await this.kubectl('get', kind, name, '--ignore-not-found', '-o=json');
    return text === '' ? undefined : JSON.parse(text);
  }

  async list(kinds: string, selector = ''): Promise<V1Pod[]> {
    const { items } = JSON.parse(
      await this.kubectl('get', kinds, `--selector=${selector}`, '-o=json'),
    ) as V1PodList;
    return items.filter(({ metadata }) => !metadata?.deletionTimestamp);
  }

  async names(kinds: string, selector?: string) {
    return (await this.list(kinds, selector)).map(({ metadata }) => metadata?.name);
  }

  /** The image tags of the pods that a Service with this selector would send requests to, sorted. */
  async serving(selector = 'app') {
    const isReady = ({ status }: V1Pod) =>
      status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True');
    return (await this.list('pods', selector))
      .filter(isReady)
      .map(({ spec }) => spec?.containers[0]?.image?.split(':')[1] ?? '')
      .toSorted();
  }

  async services(objects: Objects, more: Settings['more'] = {}) {
    const lab = this.#lab;
    const written = await read(objects, { namespace: this.namespace, texts: lab.bundles });
    const named = inApplication(written, lab, undefined);
    const entries = Object.entries(named).map(([service, spec]) => [service, { ...spec, ...more[service] }]);
    return parse(servicesSchema, Object.fromEntries(entries), 'the test');
  }

  async plan(objects: Objects, { more, prune = false, only, options = {}, inheritedCounts }: Settings = {}) {
    const lab = this.#lab;
    const services = objects.length === 0 ? {} : await this.services(objects, more);
    const own = Object.keys(lab.recorded).filter(
      (name) => lab.recorded[name]?.spec.from?.namespace === this.namespace,
    );
    const input = {
      prune,
      inheritedCounts,
      only: only ?? [...new Set([...Object.keys(services), ...own])],
      options: rollOptionsSchema.parse({ soakSeconds: 0, giveUpSeconds: 120, ...options }),
    };
    const plan = planApply({ ground: lab.zoneState, services, running: lab.recorded, ...input });
    const compared = await this.#compare(plan);
    return { ...compared, services, input, text: formatServicesApplyPlan(plan, lab.zoneState, compared) };
  }

  /** Starts `service apply` with its plan approved. */
  async start(
    objects: Objects,
    { onFailure = 'roll-back', planned, ...settings }: StartSettings = {},
  ): Promise<WorkflowHandle> {
    const { services, input, hash, applications } = planned ?? (await this.plan(objects, settings));
    const { digest } = serializeServicesSpec(services);
    this.#lab.sent[digest] = services;
    const whole = { ...input, services: digest, applications, onFailure, approvedPlan: hash };
    return this.#lab.start('ApplyServices', `services-${this.namespace}`, whole);
  }

  async apply(objects: Objects, settings?: StartSettings) {
    return (await this.start(objects, settings)).result();
  }

  /** Asserts that a release fails with this reason. */
  async fails(objects: Objects, reason: RegExp, settings?: StartSettings) {
    await assert.rejects(
      this.apply(objects, settings),
      (error: Error) => (assert.match(((error.cause ?? error) as Error).message, reason), true),
    );
  }

  /** `service roll`, `scale`, `restart` or `rollback`. */
  async change(
    service: string,
    {
      spec = this.#lab.recorded[service]!.spec,
      options = {},
      ...more
    }: Partial<Omit<DesiredService, 'options'>> & Settings,
  ) {
    const desired = {
      service,
      spec,
      options: rollOptionsSchema.parse({ soakSeconds: 0, ...options }),
      ...more,
    };
    const { hash, applications, lines } = await this.#compare(
      planServiceRelease(this.#lab.zoneState, desired),
    );
    const handle = await this.#lab.start('RollingServiceUpdate', `roll-${service}`, {
      ...desired,
      applications,
      approvedPlan: hash,
    });
    return { handle, result: await handle.result(), text: lines.join('\n') };
  }

  load(service: string, rate = 20) {
    return startHttpLoadGenerator({
      url: `http://127.0.0.1:${this.#lab.zone.router.httpPort}/${service}/`,
      rate,
      keepAlive: true,
    });
  }

  #compare(plan: Parameters<typeof compareWithZone>[1]) {
    return compareWithZone({ temporal: async () => this.#lab.client } as RequestDependencies, plan);
  }
}

/** The keys of a services file that publish a service. */
export const published = (name: string, more = {}) => ({
  [name]: { public_endpoints: [{ name, port: 8080, scheme: 'http' }], ...more },
});

export async function abort(handle: WorkflowHandle) {
  await control({ handle }, 'abort', {});
  await assert.rejects(handle.result(), ({ cause }: Error) => /Aborted/.test((cause as Error).message));
}
