import type { ZonewrightContext } from '../../connections/contexts.ts';

/**
 * True if the context may have been written before 0.5.0, when a proxy that only borders can reach needed no setting.
 * The listener for users came with 0.5.0.
 */
export const mayHavePrivateProxy = ({ zoneProxy, temporal }: ZonewrightContext): boolean =>
  zoneProxy?.checkReachability === undefined && zoneProxy?.users === undefined && !temporal.awsIdentity;
