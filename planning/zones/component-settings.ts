/** Finds slips in kubelet and API server settings. The schema accepts them, because stored zone manifests can have them. */
import { z } from 'zod';
import { printWarning } from '../../connections/warnings.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { quantityValue } from '../../domain/quantities.ts';
import { printable } from '../../domain/text/printable.ts';
import { nearestWord } from '../../domain/text/spelling.ts';
import { FEATURE_GATES } from './feature-gates.ts';

const AMOUNT_MAPS = [
  'kubeReserved',
  'systemReserved',
  'evictionHard',
  'evictionSoft',
  'evictionMinimumReclaim',
];

const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> =>
  z.record(z.string(), z.unknown()).safeParse(value).data ?? {};

/** Checks an unvalidated zone file, and warns of values that are only unlikely. @throws {InvalidInput} */
export function assertComponentSettingsWork(document: unknown, file: string): void {
  const kubernetes = fieldsOf(fieldsOf(document)['kubernetes']);
  const kubelet = fieldsOf(kubernetes['kubelet']);
  const gatesFlag = [fieldsOf(kubernetes['apiServer'])['feature-gates']]
    .flat()
    .filter((one) => typeof one === 'string');
  const issues = [
    ...AMOUNT_MAPS.flatMap((name) =>
      Object.entries(fieldsOf(kubelet[name])).flatMap(([key, value]) =>
        checkAmount(`kubernetes.kubelet.${name}.${key}`, value),
      ),
    ),
    ...checkAmount('kubernetes.kubelet.containerLogMaxSize', kubelet['containerLogMaxSize']),
    ...Object.keys(fieldsOf(kubelet['featureGates'])).flatMap((gate) =>
      checkGate('kubernetes.kubelet.featureGates', gate),
    ),
    ...(gatesFlag.join().match(/\b\w+(?==)/g) ?? []).flatMap((gate) =>
      checkGate('kubernetes.apiServer.feature-gates', gate),
    ),
  ];
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

function checkAmount(path: string, value: unknown): InputIssue[] {
  if (typeof value !== 'string' || path.endsWith('.cpu') || !(quantityValue(value) > 0)) return [];
  const isCount = /\.(pid|inodesFree)\b/.test(path);
  if (/[mun]$/.test(value) && quantityValue(value) < 2 ** 20) {
    const meant = isCount ? 'a whole number' : `a size such as "${value.slice(0, -1)}Mi"`;
    return [{ path, value, expected: `${meant}: Kubernetes reads "${value}" as ${quantityValue(value)}` }];
  }
  if (!isCount && Number(value) < 2 ** 20)
    printWarning(`warning: ${printable(path)} is only ${value} bytes; did you mean "${value}Mi"?`);
  return [];
}

/** An unknown gate may be newer than our list, so only a known name with the wrong capitals is refused. */
function checkGate(path: string, gate: string): InputIssue[] {
  if (FEATURE_GATES.includes(gate)) return [];
  const nearest = nearestWord(gate, FEATURE_GATES);
  const hint = nearest === undefined ? '' : `; did you mean "${nearest}"?`;
  if (nearest?.toLowerCase() === gate.toLowerCase())
    return [{ path, value: gate, expected: `the name of a feature gate${hint}` }];
  printWarning(
    `warning: ${path}: zonewright does not know "${printable(gate)}", and Kubernetes does not start with an unknown gate${hint}`,
  );
  return [];
}
