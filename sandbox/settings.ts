import { SANDBOX_KUBERNETES } from '../toolchain/kubernetes.ts';

/** Settings that are the same in every sandbox, so they are available before one is started. */
export const SANDBOX_ENVIRONMENT = {
  name: 'dev',
  domain: 'dev.zonewright.test',
  region: 'us-east-1',
  kubernetesVersion: SANDBOX_KUBERNETES,
  /** The host connects to a sandbox from this range. RFC 2544 reserves it for tests; the internet does not route it. */
  hostRange: '198.18.0.0/15',
} as const;
