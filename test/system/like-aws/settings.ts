/** What the test's process and the sandbox's process agree on. */
import { join } from 'node:path';
import { SIMULATED_AWS_PROFILES } from '../../../sandbox/aws/proxy/profiles.ts';
import { AWS_SERVICE_ADDRESS } from '../../../sandbox/network/model.ts';
import { SANDBOX_ENVIRONMENT } from '../../../sandbox/settings.ts';

export const SANDBOX_HOME = '/var/lib/zonewright/like-aws';
/** Outlives the sandbox, because the source image contains the CA's certificate. */
export const KEPT_FOLDER = '/var/lib/zonewright/like-aws-files';
export const CA_FILE = join(KEPT_FOLDER, 'ca.crt');
/** Holds a pattern. The next instance whose `Name` tag matches it boots in QEMU. */
export const OWN_KERNEL_FILE = join(KEPT_FOLDER, 'own-kernel');
/** The emulator's authorizations, for `test/sandbox/second-evaluator.ts`. */
export const IAM_LOG_FILE = join(KEPT_FOLDER, 'iam-decisions.jsonl');

/** AWS's delays and zonewright's waits for them are shortened alike, so a wait that is too short stays too short. */
export const SPEED = 10;
export const SCALED_WAITS = {
  ZONEWRIGHT_CONSISTENCY_WINDOW_MS: String(SIMULATED_AWS_PROFILES.hostile.windowMs / SPEED),
  ZONEWRIGHT_POLL_MS: '1000',
};

const { region } = SANDBOX_ENVIRONMENT;

/** By the name with which requests are signed. https://docs.aws.amazon.com/general/latest/gr/aws-service-information.html */
export const AWS_HOSTS = {
  ...Object.fromEntries(
    [
      'autoscaling',
      'monitoring',
      'sns',
      'cloudformation',
      'ec2',
      'elasticloadbalancing',
      'kms',
      's3',
      'servicequotas',
      'ssm',
      'sts',
    ].map((name) => [name, `${name}.${region}.amazonaws.com`]),
  ),
  iam: 'iam.amazonaws.com',
  route53: 'route53.amazonaws.com',
  freetier: 'freetier.us-east-1.api.aws',
};
export const OTHER_HOSTS = {
  acme: 'acme-v02.api.letsencrypt.org',
  slack: 'slack.com',
  releases: 'github.com',
  packages: 'packages.test',
};
export const HOSTS = Object.values({ ...AWS_HOSTS, ...OTHER_HOSTS });

/** For Unbound, which otherwise keeps its default cache times. */
export const RESOLVER_SETTINGS = HOSTS.flatMap((host) => [
  `local-zone: "${host}." redirect`,
  `local-data: "${host}. 60 IN A ${AWS_SERVICE_ADDRESS}"`,
]);
