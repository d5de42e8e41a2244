/** A machine could not be booted, stopped or captured. */
export class MachineError extends Error {
  override readonly name = 'MachineError';
}
