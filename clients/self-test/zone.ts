/** The temporary zone of a self-test. */
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../../domain/zone/spec/versions.ts';
import type { PlannedStep } from '../../domain/plan.ts';

export const selfTestZoneFile = (
  { environment, aws }: ZonewrightContext,
  zone: number,
  availabilityZones: readonly string[],
): object => ({
  // The last address range, which the user's zones are least likely to have.
  environment: { name: environment.name, domain: environment.domain, index: 127 },
  zone,
  region: aws.region,
  availabilityZones: availabilityZones.slice(0, 3),
  image: { recipe: 'builtin:zone' },
  kubernetes: { version: DEFAULT_KUBERNETES_VERSION, podCidr: '10.64.0.0/16', serviceCidr: '10.96.0.0/16' },
  network: { nat: 'single' },
  ...(environment.publicDomain === false && { dns: { public: false } }),
  border: { instanceType: 't3.small', publicPorts: [80] },
  director: { instanceType: 't3.medium' },
  workers: [{ instanceType: 't3.medium', count: 1 }],
});

/** The restore and the join each add one machine of the director's type for a while. */
export const withExtraDirector = (steps: readonly PlannedStep[]): PlannedStep[] => [
  ...steps,
  ...steps.filter(({ kind, role }) => kind === 'instance' && role === 'director'),
];
