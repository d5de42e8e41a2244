/** How AWS treats the account: `zonewright sandbox up --aws <profile>`. */

/** How long AWS takes for what the sandbox's own servers do at once. */
export interface Delays {
  readonly natMs: number;
  readonly imageMs: number;
  readonly changeMs: number;
  /** How long a volume is being created, and how long being attached. */
  readonly volumeMs: number;
  /** How long RunInstances does not see a new instance profile. */
  readonly iamMs: number;
  /** How long all services, S3 too, go on by the policies that a role had before they were changed. */
  readonly policyMs: number;
  /** How long IAM takes a role for one in use after it was taken from its instance profile. */
  readonly detachedMs: number;
  /** How long a terminated instance is still described. */
  readonly terminatedMs: number;
  /** How long a machine may take to halt before its power is cut. */
  readonly haltSeconds: number;
}

/** How much the account may have in a region; `POST /_sandbox/quotas` raises it, as AWS does when it is asked. */
export interface Quotas {
  vCpus: number;
  addresses: number;
  vpcs: number;
  /** Of one table, beside its local one. */
  routes: number;
}

/** From so many on a quota is none: nothing is counted. */
export const MANY = 10_000;

export interface Profile {
  readonly delays: Delays;
  /** How long workers wait for what may still appear: longer than any read lags. */
  readonly windowMs: number;
  readonly quotas: Quotas;
  /** How much S3 copies in one call. */
  readonly copyBytes: number;
  /** Between how many seconds reads do not see what was just created; drawn for each. */
  readonly unseenSeconds?: readonly [least: number, most: number];
  /** How many times as many requests as AWS takes are taken; any number without it. */
  readonly requestRates?: number;
  /** Last letters of availability zones that the account does not have. */
  readonly closedZones: string;
  /** Instance types that an availability zone does not have, by its last letter, beside what AWS itself does not offer there. */
  readonly notOffered: Readonly<Record<string, RegExp>>;
}

const usual: Profile = {
  delays: {
    natMs: 2_000,
    imageMs: 1_500,
    changeMs: 1_000,
    iamMs: 15_000,
    policyMs: 0,
    detachedMs: 0,
    terminatedMs: 10 * 60_000,
    haltSeconds: 30,
    volumeMs: 1_000,
  },
  windowMs: 2_000,
  copyBytes: 5 * 1024 ** 3,
  quotas: { vCpus: Infinity, addresses: Infinity, vpcs: Infinity, routes: Infinity },
  closedZones: '',
  notOffered: {},
};

/**
 * A new account on a bad day. Nothing in it runs faster than at AWS, so that whoever waits too short a time, or for
 * nothing, is found out.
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
  quotas: { vCpus: 5, addresses: 5, vpcs: 5, routes: 500 },
  unseenSeconds: [1, 20] as const,
  requestRates: 1,
  closedZones: 'a',
  notOffered: { b: /^m6i\./ },
} satisfies Profile;

/**
 * The same account where all that AWS does, and all that we wait for it, takes so many times less: a wait that is too short
 * is too short here, too. Machines halt in their own time.
 */
export function faster({ delays, unseenSeconds, requestRates, ...profile }: Profile, times: number): Profile {
  const { haltSeconds, ...ofAws } = delays;
  const shorter = Object.entries(ofAws).map(([name, ms]) => [name, ms / times] as const);
  return {
    ...profile,
    windowMs: profile.windowMs / times,
    delays: { ...(Object.fromEntries(shorter) as Omit<Delays, 'haltSeconds'>), haltSeconds },
    ...(unseenSeconds && { unseenSeconds: [unseenSeconds[0] / times, unseenSeconds[1] / times] }),
    ...(requestRates && { requestRates: requestRates * times }),
  };
}

export const PROFILES = { usual, hostile } as const satisfies Record<string, Profile>;
export type ProfileName = keyof typeof PROFILES;
