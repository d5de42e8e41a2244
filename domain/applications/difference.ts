/** Compares a live object with what it would become. */
import { differenceText, valueDifferences } from '../services/spec/difference.ts';
import { printable } from '../text/printable.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { withoutConcealed } from './concealed.ts';
import { mapAt } from './references.ts';

/** The record of `kubectl apply`, which repeats the whole object, and what controllers and 0.4.0 write. */
const BOOKKEEPING = [
  'kubectl.kubernetes.io/last-applied-configuration',
  'deployment.kubernetes.io/revision',
  'deprecated.daemonset.template.generation',
  'zonewright.dev/applied',
];

function comparable({ status: _status, metadata, ...fields }: KubernetesObject): object {
  const annotations = Object.entries(mapAt(metadata, 'annotations')).filter(
    ([key]) => !BOOKKEEPING.includes(key),
  );
  return {
    ...fields,
    ...(fields.kind === 'Secret' && { data: mapAt(fields, 'data') }),
    metadata: {
      labels: mapAt(metadata, 'labels'),
      annotations: Object.fromEntries(annotations),
      finalizers: metadata['finalizers'],
    },
  };
}

/** One line for each field that differs. It hides a Secret's values, checksums that may cover them, and looked-up values. */
export function objectDifferenceLines(live: KubernetesObject, wanted: KubernetesObject): string[] {
  const [shownLive, shownWanted] = withoutConcealed([live, wanted]);
  return valueDifferences(comparable(shownLive), comparable(shownWanted)).map((difference) => {
    const { path, before, after } = difference;
    const isSecret = live.kind === 'Secret' || /checksum/i.test(path + JSON.stringify([before, after]));
    if (!isSecret) return differenceText(difference);
    return `${printable(path)}: ${before === undefined ? 'added' : after === undefined ? 'removed' : 'changed'}`;
  });
}
