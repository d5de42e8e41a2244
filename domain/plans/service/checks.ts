/** Lists the checks of a roll, for both kinds of workload. Plans print this list, and a commit needs a result for each entry. */
import { DEFAULT_ERROR_THRESHOLD } from '../../services/health/error-rates.ts';
import type { CheckName, PlannedCheck } from '../../services/health/check-results.ts';
import type { ServiceDefinition } from '../../services/kubernetes/shape.ts';
import type { MetricGate, ServiceStrategy } from '../../services/spec/strategy.ts';
import {
  canaryOf,
  canaryStepsWithin,
  soakSecondsOf,
  type CanaryStep,
  type RolloutOverrides,
} from './rollout-settings.ts';

export interface CheckedChange {
  readonly service: string;
  readonly spec: { readonly strategy?: ServiceStrategy | undefined };
  readonly definition: Pick<ServiceDefinition, 'scheme' | 'hostPort'>;
  readonly options: RolloutOverrides['options'];
  readonly count: number;
  readonly isFirst: boolean;
  readonly isBehindIngress?: boolean;
  /** How many new pods may run beside all old ones. */
  readonly room: number;
  /** By check, why this workload or its zone cannot run it. */
  readonly obstacles?: { readonly canary: string | undefined };
}

/** A setting is absent, empty or zero if its check does not run. */
export interface ServiceChecks {
  readonly service: string;
  readonly canary: readonly CanaryStep[];
  readonly pauseSeconds?: number | undefined;
  readonly errorThreshold?: number | undefined;
  readonly gate?: MetricGate | undefined;
  readonly soakSeconds: number;
  /** Leaves out a canary and a metric gate that the service does not ask for. */
  readonly listed: readonly PlannedCheck[];
}

const ROLLBACK = 'this is a rollback; --with-checks runs it';

export function planChecks(change: CheckedChange): ServiceChecks {
  const { service, spec, options, count, room } = change;
  const { strategy = {} } = spec;
  const skipped = reasonsToSkip(change);
  const wanted = canaryOf(strategy, count);
  const canary = wanted && !skipped.canary ? canaryStepsWithin(wanted, count, room) : undefined;
  const entry = (check: CheckName): PlannedCheck => ({
    service,
    check,
    ...(skipped[check] && { skipped: skipped[check] }),
  });
  const soak = soakOnly(service, soakSecondsOf(strategy, options));
  const tooLarge = (canary?.tooLarge ?? []).map(({ count: pods, percent }) => ({
    ...entry('canary'),
    skipped: `${percent === undefined ? 'its full size' : `its step of ${percent}%`} needs ${pods} new pods, and maxSurge allows ${room}`,
  }));
  return {
    ...soak,
    canary: canary?.steps ?? [],
    pauseSeconds: wanted?.pauseSeconds,
    errorThreshold: skipped['error guard']
      ? undefined
      : Number(strategy.error_threshold ?? DEFAULT_ERROR_THRESHOLD),
    gate: skipped['metric gate'] ? undefined : strategy.gate,
    listed: [
      ...(wanted ? [entry('canary'), ...tooLarge] : []),
      entry('error guard'),
      ...soak.listed,
      ...(strategy.gate ? [entry('metric gate')] : []),
    ],
  };
}

/** The checks of a workload that is not a service. */
export const soakOnly = (service: string, soakSeconds: number): ServiceChecks => {
  const skipped = soakSeconds === 0 ? 'its time is 0' : undefined;
  return {
    service,
    canary: [],
    soakSeconds,
    listed: [{ service, check: 'soak', ...(skipped && { skipped }) }],
  };
};

/** The check that the routes of an application's Ingresses still lead to pods. */
export const routesOnly = (application: string, { rollback }: CheckedChange['options']): ServiceChecks => ({
  service: application,
  canary: [],
  soakSeconds: 0,
  listed: [{ service: application, check: 'routes', ...(rollback && { skipped: ROLLBACK }) }],
});

function reasonsToSkip(change: CheckedChange): Partial<Record<CheckName, string | undefined>> {
  const { options, isFirst, obstacles } = change;
  if (options.rollback) return { canary: ROLLBACK, 'error guard': ROLLBACK, 'metric gate': ROLLBACK };
  const first = isFirst ? 'there is no old version to compare with' : undefined;
  return {
    canary: first ?? obstacles?.canary,
    'error guard': whyNoRequestIsChecked(change) ?? first,
    'metric gate': options.skipGate && 'the zone has no traffic yet',
  };
}

function whyNoRequestIsChecked({ spec, definition, isBehindIngress }: CheckedChange): string | undefined {
  if (spec.strategy?.error_threshold === 'off') return 'error_threshold is off, so no requests are checked';
  if (isBehindIngress || definition.scheme !== 'tcp') return undefined;
  const reason = definition.hostPort === undefined ? 'is not published' : 'is published over TCP';
  return `the service ${reason}, so no requests are checked`;
}

/** Formats the checks as plan lines. */
export function checkLines({ listed }: ServiceChecks): string[] {
  const running = listed.filter(({ skipped }) => !skipped).map(({ check }) => check);
  return [
    `  checks     ${['readiness', ...running].join(', ')}`,
    ...listed.flatMap(({ check, skipped }) => (skipped ? `  skipped    ${check}: ${skipped}` : [])),
  ];
}
