/** One service in a zone without machines, for tests and benchmarks. */
import type { WorkflowHandle } from '@temporalio/client';
import type { OperationProgress } from '../../domain/explain.ts';
import { parse } from '../../domain/input/parse.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import type { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { startHttpLoadGenerator, type LoadGenerator } from '../../sandbox/load/load.ts';
import { until, deadlineMs } from '../waiting.ts';
import type { ServiceHarness } from './harness.ts';

const PORT = 8080;

export interface RollSettings {
  /** Attributes of `services.yml`. */
  readonly with?: object;
  readonly options?: object;
  readonly onFailure?: string;
}

export class HollowService {
  readonly name: string;
  readonly url: string;
  readonly #lab: ServiceHarness<HollowZone>;
  readonly #attributes: object;

  constructor(lab: ServiceHarness<HollowZone>, name: string, instances = 2, scheme = 'http') {
    this.name = name;
    this.url = `http://127.0.0.1:${lab.zone.router.httpPort}/${name}/`;
    this.#lab = lab;
    this.#attributes = { num_instances: instances, public_endpoints: [{ name, port: PORT, scheme }] };
  }

  roll(
    tag: string,
    { with: more, options = {}, onFailure = 'roll-back' }: RollSettings = {},
  ): Promise<WorkflowHandle> {
    const { name: service } = this;
    const written = {
      ...this.#attributes,
      containers: [{ name: 'web', image: `web:${tag}`, port: PORT }],
      ...more,
    };
    const spec = parse(servicesSchema, { [service]: written }, 'the test')[service]!;
    return this.#lab.change({ service, spec, options: rollOptionsSchema.parse(options) }, { onFailure });
  }

  /** Rolls without a soak, to the end. */
  async deploy(tag: string, more: object = {}): Promise<WorkflowHandle> {
    const handle = await this.roll(tag, { with: more, options: { soakSeconds: 0 } });
    await handle.result();
    return handle;
  }

  load(rate: number, timeoutMs = 10_000): LoadGenerator {
    return startHttpLoadGenerator({ url: this.url, rate, timeoutMs, keepAlive: true });
  }

  /** Sends requests one by one, and counts the answers by image tag. */
  async answers(requests: number, path = ''): Promise<Record<string, number>> {
    const counts: Record<string, number> = {};
    for (let sent = 0; sent < requests; sent++) {
      // After a reload, the old process would serve one more request on a kept-alive connection.
      const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(deadlineMs(10)) };
      const tag = (await (await fetch(this.url + path, options)).text()).trim().replace('web:', '');
      counts[tag] = (counts[tag] ?? 0) + 1;
    }
    return counts;
  }
}

export const untilSoaking = (handle: WorkflowHandle): Promise<unknown> =>
  until('the soak', 120, async () => {
    const { steps } = await handle.query<OperationProgress>('progress');
    return steps.some(({ step, state }) => step.startsWith('watch') && state === 'running');
  });
