/** Reads parsed JSON or YAML whose shape has not been validated. */

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Returns the value at a path, or `undefined` if there is none.
 *
 * @param path fields joined by dots, such as `spec.replicas`, or a list of any keys and indexes
 */
export const valueAt = (value: unknown, path: string | readonly PropertyKey[]): unknown =>
  (typeof path === 'string' ? path.split('.') : path).reduce<unknown>(
    (inner, key) => (inner as Readonly<Record<PropertyKey, unknown>> | null | undefined)?.[key],
    value,
  );
