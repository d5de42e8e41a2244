import { parse } from '../../domain/input/parse.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import { planRoll } from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { someWorkers } from './workers.ts';

/** A service's record as it is stored after its first roll. */
export function recordedService(service: string, more: object = {}): RecordedService {
  const described = { containers: [{ name: 'app', image: 'app:1', port: 80 }], ...more };
  const spec = parse(servicesSchema, { [service]: described }, 'services.yml')[service]!;
  const { next, definition, placement } = planRoll({
    zone: 'zone03',
    service,
    spec,
    domain: 'zone03.example.com',
    running: [],
    workers: someWorkers(3),
    options: rollOptionsSchema.parse({}),
    hasServicesAuthority: true,
  });
  return {
    spec,
    placement,
    version: next.version,
    generations: [next],
    operation: 'x',
    definition: { ...definition, publicNames: [...definition.publicNames] },
    at: '2026-02-01T12:00:00.000Z',
  };
}
