/** The delays, quotas and rate limits of the simulated account, selected by `zonewright sandbox up --aws <profile>`. */
import { HALT_SECONDS } from '../../machines/model.ts';

/** Simulated AWS delays for operations that the sandbox could finish instantly. */
export interface AwsDelays {
  readonly natMs: number;
  readonly imageMs: number;
  readonly changeMs: number;
  /** How long a volume stays `creating`, and how long it stays `attaching`. */
  readonly volumeMs: number;
  /** How long a new instance profile is invisible to RunInstances. */
  readonly iamMs: number;
  /** How long all services, including S3, keep using a role's old policies after a change. */
  readonly policyMs: number;
  /** How long IAM still treats a role as in use after it is removed from its instance profile. */
  readonly detachedMs: number;
  /** How long DescribeInstances still lists a terminated instance. */
  readonly terminatedMs: number;
  /** How long a machine gets to shut down cleanly before it is killed. */
  readonly haltSeconds: number;
}

/** The account's regional service quotas. `POST /_sandbox/quotas` simulates a quota increase. */
export interface Quotas {
  /** Of the standard instance families. */
  vCpus: number;
  spotVCpus: number;
  /** Of each other group of families, such as G and VT. */
  otherVCpus: number;
  otherSpotVCpus: number;
  addresses: number;
  vpcs: number;
  /** Routes per route table, excluding the local route. */
  routes: number;
}

export interface AccountPlan {
  type: 'FREE' | 'PAID';
}

/** A quota at or above this value is treated as unlimited, and usage is not counted. */
export const UNLIMITED_QUOTA = 10_000;

export interface AwsProfile {
  readonly delays: AwsDelays;
  /** How long Temporal workers wait for a new resource to show up in reads. Exceeds the longest simulated lag. */
  readonly windowMs: number;
  readonly quotas: Quotas;
  /** Maximum size of a single S3 copy request. */
  readonly copyBytes: number;
  /** How long a new resource is missing from reads, in seconds. Each gets a random value in this range. */
  readonly unseenSeconds?: readonly [least: number, most: number];
  /** Multiplier for AWS's request rate limits. Default: no rate limits. */
  readonly requestRates?: number;
  /** Last letters of availability zones that the account does not have. */
  readonly closedZones: string;
  /** Instance types that are unavailable in addition to AWS's own gaps, keyed by availability zone letter. */
  readonly notOffered: Readonly<Record<string, RegExp>>;
}

const usual: AwsProfile = {
  delays: {
    natMs: 2_000,
    imageMs: 1_500,
    changeMs: 1_000,
    iamMs: 15_000,
    policyMs: 0,
    detachedMs: 0,
    terminatedMs: 10 * 60_000,
    haltSeconds: HALT_SECONDS,
    volumeMs: 1_000,
  },
  windowMs: 2_000,
  copyBytes: 5 * 1024 ** 3,
  quotas: {
    vCpus: Infinity,
    spotVCpus: Infinity,
    otherVCpus: Infinity,
    otherSpotVCpus: Infinity,
    addresses: Infinity,
    vpcs: Infinity,
    routes: Infinity,
  },
  closedZones: '',
  notOffered: {},
};

/**
 * A new account under worst-case conditions. Nothing is faster than on AWS, which exposes waits that are too short or
 * missing.
 */
const hostile = {
  ...usual,
  delays: {
    ...usual.delays,
    natMs: 150_000,
    imageMs: 240_000,
    changeMs: 30_000,
    policyMs: 10_000,
    detachedMs: 10_000,
    volumeMs: 10_000,
  },
  windowMs: 60_000,
  quotas: { vCpus: 5, spotVCpus: 5, otherVCpus: 0, otherSpotVCpus: 0, addresses: 5, vpcs: 5, routes: 500 },
  unseenSeconds: [1, 20] as const,
  requestRates: 1,
  closedZones: 'a',
  notOffered: { b: /^m6i\./ },
} satisfies AwsProfile;

/**
 * Divides a profile's AWS delays and zonewright's wait window by `times`, so a wait that is too short stays too short.
 * The time that machines get to shut down is not scaled.
 */
export function speedUpProfile(
  { delays, unseenSeconds, requestRates, ...profile }: AwsProfile,
  times: number,
): AwsProfile {
  const { haltSeconds, ...ofAws } = delays;
  const shorter = Object.entries(ofAws).map(([name, ms]) => [name, ms / times] as const);
  return {
    ...profile,
    windowMs: profile.windowMs / times,
    delays: { ...(Object.fromEntries(shorter) as Omit<AwsDelays, 'haltSeconds'>), haltSeconds },
    ...(unseenSeconds && { unseenSeconds: [unseenSeconds[0] / times, unseenSeconds[1] / times] }),
    ...(requestRates && { requestRates: requestRates * times }),
  };
}

export const SIMULATED_AWS_PROFILES = { usual, hostile } as const satisfies Record<string, AwsProfile>;
export type SimulatedAwsProfileName = keyof typeof SIMULATED_AWS_PROFILES;
