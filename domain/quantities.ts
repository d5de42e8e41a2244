/**
 * Percentages, and CPU and memory as Kubernetes quantities:
 * https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/
 */
import { z } from 'zod';

const QUANTITY = /^(\+?(?:\d+\.?\d*|\.\d+))(?:([KMGTPE]i|[numkMGTPE])|([eE][+-]?\d+))?$/;
const DECIMAL_PREFIXES = 'num kMGTPE';
const BINARY_PREFIXES = ' KMGTPE';

/** The value of a quantity in cores or bytes; `NaN` if Kubernetes would not parse it. */
export function quantityValue(quantity: string | number): number {
  const [, digits, suffix, exponent = ''] = QUANTITY.exec(String(quantity)) ?? [];
  if (digits === undefined) return Number.NaN;
  if (suffix === undefined) return Number(digits + exponent);
  if (suffix.endsWith('i')) return Number(digits) * 1024 ** BINARY_PREFIXES.indexOf(suffix.charAt(0));
  return Number(`${digits}e${3 * (DECIMAL_PREFIXES.indexOf(suffix) - DECIMAL_PREFIXES.indexOf(' '))}`);
}

const MAX_CORES = 1_000;
const CPU = `CPU cores, e.g. 0.5 or "500m": more than 0 and at most ${MAX_CORES}`;

export const cpuQuantity = z
  .union([z.number(), z.string()], { error: CPU })
  .refine((cpu) => quantityValue(cpu) > 0 && quantityValue(cpu) <= MAX_CORES, { error: CPU })
  // Quoting a number must not change the service's version.
  .overwrite((cpu) => (typeof cpu === 'string' && /^[\d.]+$/.test(cpu) ? Number(cpu) : cpu));

/** The smallest accepted memory size. A smaller value is a typo, such as `512` or `512m` for `512Mi`. */
const MIN_BYTES = 1_000;
const MAX_BYTES = 2 ** 63;
const MEMORY = 'memory, e.g. "256Mi", "1.5Gi" or "1G"';

export const memoryQuantity = z
  .union([z.string(), z.number().transform(String)], { error: MEMORY })
  .refine((memory) => quantityValue(memory) < MAX_BYTES, { error: MEMORY, abort: true })
  .refine((memory) => quantityValue(memory) >= MIN_BYTES, {
    error: `${MEMORY}: a number without a suffix is bytes, and "m" is thousandths of a byte`,
  });

export const ANY_PERCENTAGE = /^(\d+(?:\.\d+)?)%$/;

/** A whole percentage from 1% to 100%. */
export const PERCENTAGE = /^([1-9]\d?|100)%$/;

/** The number in a percentage such as `2.5%`; `NaN` for any other text. */
export const percentageValue = (text: string): number => Number(ANY_PERCENTAGE.exec(text)?.[1]);

/** Resolves a count, or a percentage of `total`. Kubernetes rounds every percentage up, except `maxUnavailable`. */
export const scaledCount = (value: number | string, total: number, round = Math.ceil): number =>
  typeof value === 'number' ? value : round((total * percentageValue(value)) / 100);
