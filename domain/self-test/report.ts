/**
 * The report of a self-test, which is meant to be published. Every string in it comes from a list in zonewright's code:
 * an error or a setting only selects from that list, and is never copied.
 */
import { FAILURES } from '../errors.ts';
import { reasonOf } from '../failures/failure.ts';
import { ZONEWRIGHT_VERSION } from '../release.ts';
import { resources } from '../resources/index.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../zone/spec/versions.ts';

export interface RequestCounts {
  sent: number;
  failed: number;
}

export const OPERATION_STAGES = [
  'BakeAmi',
  'CreateZone',
  'ApplyServices',
  'EtcdBackupRestore',
  'RollingServiceUpdate',
  'EtcdRestore',
  'NodeJoin',
  'NodeRemove',
] as const;
const STAGES = [...OPERATION_STAGES, 'clean-up'] as const;
export type Stage = (typeof STAGES)[number];

type StageResult = 'passed' | 'failed' | 'interrupted' | 'timed out' | 'not run';

/** What a self-test has seen. Its errors are not safe to publish. */
export interface Observations {
  readonly stages: { stage: Stage; result: StageResult; ms: number; error?: unknown }[];
  readonly requests: RequestCounts;
}

interface StageFailure {
  /** zonewright's failure type, such as `CloudRefused`, or `other`. */
  readonly type: string;
  /** The well-known AWS error codes that the error names. */
  readonly awsErrors: readonly string[];
  /** The IAM actions of zonewright's resource handlers that the error names. */
  readonly awsActions: readonly string[];
}

export interface SelfTestReport {
  readonly passed: boolean;
  readonly zonewright: string;
  readonly kubernetes: string;
  readonly region: string;
  /** True if the AWS endpoint was overridden, as in the sandbox. */
  readonly customEndpoint: boolean;
  readonly stages: readonly {
    readonly stage: Stage;
    readonly result: StageResult;
    readonly seconds: number;
    readonly failure?: StageFailure;
  }[];
  /** The requests to the border during the roll, the join and the removal. */
  readonly requests: RequestCounts;
}

const REGION = /^(af|ap|ca|cn|eu|il|me|mx|sa|us|us-gov)-(central|east|west|(north|south)(east|west)?)-\d$/;

const AWS_ERRORS = [
  'AccessDenied',
  'AddressLimitExceeded',
  'AuthFailure',
  'Blocked',
  'ConflictingDomainExists',
  'DependencyViolation',
  'ExpiredToken',
  'InsufficientInstanceCapacity',
  'InvalidChangeBatch',
  'InvalidParameterCombination',
  'InvalidParameterValue',
  'LimitExceeded',
  'MalformedPolicyDocument',
  'OperationNotPermitted',
  'OptInRequired',
  'PendingVerification',
  'RequestLimitExceeded',
  'Throttling',
  'UnauthorizedOperation',
  'Unsupported',
  'VcpuLimitExceeded',
  'VpcLimitExceeded',
];

const AWS_ACTIONS = [
  ...new Set(Object.values(resources).flatMap(({ actions }): readonly string[] => actions)),
];

function classify(error: unknown): StageFailure {
  const message = reasonOf(error);
  const isNamed = (word: string): boolean => new RegExp(`\\b${word}(Exception)?\\b`).test(message);
  return {
    type: Object.keys(FAILURES).find((type) => error instanceof Error && error.name === type) ?? 'other',
    awsErrors: AWS_ERRORS.filter(isNamed),
    awsActions: AWS_ACTIONS.filter(isNamed),
  };
}

export function buildReport(
  observed: Observations,
  { region, endpoint }: { readonly region: string; readonly endpoint?: string | undefined },
): SelfTestReport {
  const stages = STAGES.map((stage): SelfTestReport['stages'][number] => {
    const { result = 'not run', ms = 0, error } = observed.stages.find((one) => one.stage === stage) ?? {};
    return {
      stage,
      result,
      seconds: Math.round(ms / 1000),
      ...(result === 'failed' && { failure: classify(error) }),
    };
  });
  return {
    passed: stages.every(({ result }) => result === 'passed'),
    zonewright: ZONEWRIGHT_VERSION,
    kubernetes: DEFAULT_KUBERNETES_VERSION,
    region: REGION.test(region) ? region : 'other',
    customEndpoint: endpoint !== undefined,
    stages,
    requests: { sent: observed.requests.sent, failed: observed.requests.failed },
  };
}
