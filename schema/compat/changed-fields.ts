/**
 * The fields of `ZoneFile` and `ServicesFile` whose forms differ between releases. Only `any` lets one program read such a
 * field in the forms of its own release, and another program write it in the forms of a later release.
 */
const CHANGED_FIELDS: readonly RegExp[] = [
  /^\.workers\[\]\.(count|taints\[\])$/,
  /^\.network\..*\[\]\.port$/,
  /\.canary\.traffic_percent$/,
];

/** @param path such as `.workers[].count` */
export const differsBetweenReleases = (path: string): boolean =>
  CHANGED_FIELDS.some((field) => field.test(path));
