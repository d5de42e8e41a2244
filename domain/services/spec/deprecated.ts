/** What 0.1.0 allowed in `services.yml`. It is still accepted; `docs/upgrading.md` lists it. */
import { isMachineName } from '../../discovery/names.ts';
import { InvalidInput } from '../../errors.ts';
import { defaultSoakSeconds } from '../plan/rollout-settings.ts';
import type { RollOptions } from '../plan/roll.ts';
import { serviceSchema, type ServiceSpec } from './service.ts';
import { unitPort } from '../kubernetes/unit.ts';
import { splitShellWordsLeniently } from './shell-words.ts';

/** The attribute that replaces each option of https://docs.docker.com/reference/cli/docker/container/run/ */
const ATTRIBUTES: Readonly<Record<string, string>> = {
  e: 'environment',
  env: 'environment',
  m: 'resources.memory',
  memory: 'resources.memory',
  cpus: 'resources.cpu',
  u: 'user',
  user: 'user',
  v: 'volumes',
  volume: 'volumes',
  mount: 'volumes',
  p: 'host_port',
  publish: 'host_port',
  expose: 'port',
};

/** True for a valid service with neither containers nor a port, which describes nothing that could run. */
function isIdle(service: unknown): boolean {
  const { data: spec } = serviceSchema.safeParse(service);
  return spec !== undefined && spec.containers.length === 0 && unitPort(spec) === undefined;
}

const entriesOf = (services: unknown): [string, unknown][] =>
  typeof services === 'object' && services !== null && !Array.isArray(services)
    ? Object.entries(services)
    : [];

/** Leaves out the services that have neither containers nor a port, as 0.1.0 did. Takes unparsed services. */
export function withoutUnrunnableServices(services: unknown): unknown {
  const all = entriesOf(services);
  const kept = all.filter(([, service]) => !isIdle(service));
  return kept.length === all.length ? services : Object.fromEntries(kept);
}

/** One note for each deprecated spelling in unparsed services. */
export function servicesDeprecationNotes(services: unknown): string[] {
  return entriesOf(services).flatMap(([name, service]) => {
    if (isIdle(service))
      return [`service "${name}" has neither containers nor a port, and is ignored: remove it`];
    const containers = serviceSchema.safeParse(service).data?.containers ?? [];
    return [
      ...containers.flatMap((container) => dockerOptionsNotes(name, container)),
      ...(isMachineName(name)
        ? [
            `service "${name}" does not get the DNS name ${name}.zone.local, which is reserved for machines: rename the service`,
          ]
        : []),
    ];
  });
}

function dockerOptionsNotes(
  service: string,
  { name, docker_options: given }: ServiceSpec['containers'][number],
): string[] {
  const options = typeof given === 'string' ? splitShellWordsLeniently(given) : (given ?? []);
  if (options.length === 0) return [];
  const replacements = options.flatMap((option) => {
    const [flag, key = ''] = /^--?([a-z-]+)/.exec(option) ?? [];
    return Object.hasOwn(ATTRIBUTES, key) ? [`use "${ATTRIBUTES[key]}" for ${flag}`] : [];
  });
  const advice = [...new Set(replacements)].join(', ') || 'remove it';
  return [`"docker_options" of container "${name}" in service "${service}" has no effect: ${advice}`];
}

/** A feature flag that a border reports if its DNS server never resolves a machine name to a service of that name. */
export const MACHINE_NAMES_RESERVED = 'machine-names-reserved';

/**
 * Checks that a service with a machine's name, such as `worker` or `router`, cannot impersonate those machines in DNS
 * or with a certificate.
 *
 * @param known the features that the border reports; `undefined` if it has not been queried yet
 * @throws {InvalidInput} if the service could impersonate them
 */
export function assertNoMachineImpersonation(
  service: string,
  spec: ServiceSpec,
  known: readonly string[] | undefined,
): void {
  if (!isMachineName(service)) return;
  const refuse = (expected: string): InvalidInput =>
    new InvalidInput(`service "${service}"`, [{ path: service, value: service, expected }]);
  if (spec.service_credentials.length > 0)
    throw refuse(
      `another service name, or no "service_credentials": the DNS name ${service}.zone.local is reserved for machines`,
    );
  if (known !== undefined && !known.includes(MACHINE_NAMES_RESERVED))
    throw refuse(
      `another service name, or a border with a newer image: the current border would resolve ${service}.zone.local to both the service and machines`,
    );
}

/**
 * Computes a plan, and retries without `options.soakSeconds` if only that matches the approved hash. `--plan --json`
 * prints the option's default, as 0.1.0 did, next to the hash of the plan without it, and programs pass both back.
 * Otherwise the options are hashed as given, because a CLI and workers of different releases must compute the same hash.
 *
 * @param specsOf the services that a plan changes
 */
export function computePlanMatchingApproval<Plan extends { readonly hash: string }>(
  { options, approvedPlan }: { readonly options: RollOptions; readonly approvedPlan?: string | undefined },
  planWith: (options: RollOptions) => Plan,
  specsOf: (plan: Plan) => readonly ServiceSpec[],
): Plan {
  const plan = planWith(options);
  if (approvedPlan === undefined || approvedPlan === plan.hash) return plan;
  const { soakSeconds, ...others } = options;
  if (specsOf(plan).some(({ strategy }) => defaultSoakSeconds(strategy) !== soakSeconds)) return plan;
  const printed = planWith(others);
  return printed.hash === approvedPlan ? printed : plan;
}
