/** Steps that apply, roll and remove a service. */
import { readZoneState } from '../../../planning/zones/zone-state.ts';
import { uploadServicesSpec } from '../../../planning/services/send-services.ts';
import { withAws } from '../../../connections/aws.ts';
import { planApply } from '../../../domain/plans/service/apply.ts';
import { planRoll } from '../../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../../domain/services/spec/roll-options.ts';
import { serviceSchema, type ServiceSpec } from '../../../domain/services/spec/service.ts';
import { serializeServicesSpec, type ServicesSpec } from '../../../domain/services/spec/spec.ts';
import type { Laboratory } from './laboratory.ts';
import { startOn, type StartOnZone, type ZoneStep } from './zone-start.ts';

export const SERVICE = 'harness';
/** No soak time: these tests check the end state, not lost requests. */
const OPTIONS = rollOptionsSchema.parse({ soakSeconds: 0 });

const serviceOf = (version: string): ServiceSpec =>
  serviceSchema.parse({
    num_instances: 2,
    drain_seconds: 2,
    public_endpoints: [{ name: SERVICE, port: 8080, scheme: 'http' }],
    health: { path: '/', interval_seconds: 1 },
    containers: [
      {
        name: SERVICE,
        image: 'zonewright.dev/busybox:1',
        port: 8080,
        args: [
          'sh',
          '-c',
          // PID 1 ignores SIGTERM unless it has a handler.
          `trap 'exit 0' TERM; mkdir /tmp/www; echo ${version} >/tmp/www/index.html; httpd -f -p 8080 -h /tmp/www & wait`,
        ],
      },
    ],
  });

export const applyService: ZoneStep = {
  type: 'ApplyServices',
  prepare: (lab, zone, run) =>
    apply(lab, zone, [run, 'apply'], (others) => ({ ...others, [SERVICE]: serviceOf('v1') })),
};

/** It cannot be aborted once the service has been removed from the routers. */
export const removeService: ZoneStep = {
  type: 'ApplyServices',
  abortBy: 14,
  prepare: (lab, zone, run) => apply(lab, zone, [run, 'prune'], (current) => omitted(current, SERVICE)),
};

export const rollService: ZoneStep = {
  type: 'RollingServiceUpdate',
  prepare: async (lab, zone, run) => {
    const state = await readZoneState(lab.context, zone);
    const spec = serviceOf('v2');
    const recorded = state.recorded[SERVICE];
    const { hash } = planRoll({
      zone,
      service: SERVICE,
      spec,
      domain: state.domain,
      running: recorded?.generations ?? [],
      definedAs: recorded?.definition,
      workers: state.workers,
      placedAt: recorded?.placement,
      options: OPTIONS,
    });
    const { bucket } = lab.context.store;
    const input = { bucket, service: SERVICE, spec, options: OPTIONS, approvedPlan: hash };
    return startOn(state, run, 'roll', input);
  },
};

const omitted = (services: ServicesSpec, name: string): ServicesSpec =>
  Object.fromEntries(Object.entries(services).filter(([one]) => one !== name));

/** Applies a change to the zone's services, and leaves the other services unchanged. */
async function apply(
  lab: Laboratory,
  zone: string,
  [run, verb]: readonly [run: string, verb: string],
  change: (current: ServicesSpec) => ServicesSpec,
): Promise<StartOnZone> {
  const state = await readZoneState(lab.context, zone);
  const current = Object.entries(state.recorded).map(([name, { spec }]) => [name, spec] as const);
  const services = change(Object.fromEntries(current));
  const request = { ground: state, services, running: state.recorded, options: OPTIONS, prune: true };
  const { hash } = planApply(request);
  const { bucket } = lab.context.store;
  await withAws(lab.context, (aws) => uploadServicesSpec(aws, bucket, services));
  return startOn(state, run, verb, {
    bucket,
    services: serializeServicesSpec(services).digest,
    options: OPTIONS,
    prune: true,
    approvedPlan: hash,
  });
}
