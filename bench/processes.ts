/** Helpers for adding up the CPU time of processes. */

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

const TICKS_PER_SECOND = 100;

/** Returns user plus system time, given the content of `/proc/<pid>/stat`. */
export function processorSeconds(stat: string): number {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}
