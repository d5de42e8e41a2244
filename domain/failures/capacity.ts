/** `Unsupported` means that the availability zone does not offer the type. */
const CAPACITY_ERROR =
  /\b(Insufficient(Instance|Volume)?Capacity|UnfulfillableCapacity|SpotMaxPriceTooLow|MaxSpotInstanceCountExceeded|VcpuLimitExceeded|Unsupported)(:|$)/;

/**
 * True if a launch with another type, market or availability zone, or of fewer instances, can succeed.
 *
 * @param text EC2's error code, or a failure's message that quotes it
 */
export const isCapacityError = (text: string): boolean => CAPACITY_ERROR.test(text);
