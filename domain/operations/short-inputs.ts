/** The fields that short inputs are built from. */
import { z } from 'zod';
import { PERCENTAGE } from '../quantities.ts';

export const text = (description: string) => z.string().min(1).describe(description);
export const flag = (description: string) => z.boolean().optional().describe(description);
export const duration = (description: string) =>
  z.string({ error: 'a duration, e.g. "30s", "10m" or "2h"' }).optional().describe(description);
export const wholeNumber = (min: number, max: number, description: string) =>
  z.number().int().min(min).max(max).optional().describe(description);
/** A document inside the input. It is validated later, by the code that validates the same document in a file. */
const inline = (description: string) => z.record(z.string(), z.unknown()).optional().describe(description);

/** Upper bound for counts of machines, instances and revisions. A larger value is almost certainly a typo. */
export const MAX_COUNT = 9_999;

export const zone = text('The name of the zone, e.g. `zone03`.');
export const node = text('A machine name such as `worker-2`, an instance id or a Kubernetes node name.');
export const backup = text('The name of a backup, a unique part of it, or `latest`.');
export const force = flag('Also delete pods that have no controller.');
export const drainDeadline = duration('Ask what to do if the drain takes longer than this (default: `15m`).');
export const keep = (kind: string) =>
  wholeNumber(0, 10_000, `Set the zone's retention rule: the number of ${kind} backups to keep.`);

export const zoneDocument = {
  file: text('The path of a zone file.').optional(),
  spec: inline('The contents of a zone file.'),
};
export const servicesDocument = {
  file: text('The path of a services file, or of Kubernetes manifests.').optional(),
  namespace: text(
    'The namespace for Kubernetes objects that specify no namespace (default: `default`).',
  ).optional(),
  services: inline('The contents of a services file.'),
};
const list = (description: string) => z.array(z.string()).optional().describe(description);
/** Only with a Helm chart in `file`. */
export const chartSettings = {
  release: text(
    "The name of a chart's release (default: `application`, or else the chart's name).",
  ).optional(),
  version: text('The version of an `oci://` chart (default: the latest).').optional(),
  values: list("The paths of a chart's values files."),
  set: list("A chart's values, as for Helm's `--set`."),
  setString: list("A chart's values, as for Helm's `--set-string`."),
  setFile: list("A chart's values, as for Helm's `--set-file`."),
  reuseValues: flag("Add the values to those of the chart's previous release."),
  resetValues: flag("Do not use the values of the chart's previous release, even if no values are given."),
  plainHttp: flag('Download an `oci://` chart without TLS.'),
};
export const rolloutSettings = {
  batch: z
    .union([
      z.number().int().min(1).max(MAX_COUNT),
      z.string().regex(PERCENTAGE, 'a number, or a percentage such as "25%"'),
    ])
    .optional()
    .describe('The service instances to start at a time, e.g. `5` or `"25%"`.'),
  soak: duration('How long new instances must stay healthy before the old ones are deleted.'),
  giveUp: duration('The timeout for each wait in the roll, and in its undo (default: `10m`).'),
};
