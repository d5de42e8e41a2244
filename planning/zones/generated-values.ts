/** Finds the values that a chart generates in its Secrets, and which of them `helm upgrade` would keep. */
import { InvalidInput } from '../../domain/errors.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import {
  containsValue,
  decodeValue,
  isSameSecret,
  secretValuesOf,
  valueUnderSameKey,
  type KeptValue,
  type SecretValue,
} from '../../domain/zone/kubernetes/kept-values.ts';
import { extractKubernetesObjects, type DocumentWithOrigin } from '../kubernetes-manifests/files.ts';
import type { LookupResult } from './lookup-server.ts';

type Rendering = readonly DocumentWithOrigin[];

export interface ChartRenderings {
  readonly namespace: string;
  readonly action: 'install' | 'upgrade';
  /** Two renderings as by `helm install` in an empty cluster. */
  readonly installed: readonly [Rendering, Rendering];
  /** Renders as by `helm upgrade` in a cluster that has these Secrets. */
  readonly upgradeWith: (secrets: readonly SecretValue[]) => Promise<LookupResult<Rendering>>;
}

export interface GeneratedValues {
  /** What to apply. Absent if `lookup` makes no difference. */
  readonly documents?: Rendering;
  readonly kept: readonly KeptValue[];
  /** The generated values that change whenever the chart is applied. */
  readonly renewed: readonly SecretValue[];
}

/** Helm also prints hooks that never run, such as tests, which need not be valid objects. */
export const objectsIn = (documents: Rendering): KubernetesObject[] =>
  documents.flatMap((document) => {
    try {
      return extractKubernetesObjects([document]).map(({ object }) => object);
    } catch (error) {
      if (error instanceof InvalidInput) return [];
      throw error;
    }
  });

/** Returns `undefined` if the chart cannot be rendered with `lookup`. It is then applied as if `lookup` found nothing. */
const unlessRefused = <T>(rendering: Promise<T>): Promise<T | undefined> =>
  rendering.catch((error: unknown) => {
    if (error instanceof InvalidInput) return undefined;
    throw error;
  });

/** Lets the chart look up the Secrets that its installation would write, and compares what it makes of them. */
export async function findGeneratedValues(chart: ChartRenderings): Promise<GeneratedValues> {
  const { namespace, action, installed, upgradeWith } = chart;
  const valuesIn = (documents: Rendering) => secretValuesOf(objectsIn(documents), namespace);
  const first = valuesIn(installed[0]);
  const second = valuesIn(installed[1]);
  const generated = first.filter((one) => (valueUnderSameKey(one, second) ?? one.value) !== one.value);
  const upgrade = generated.length === 0 ? undefined : await unlessRefused(upgradeWith(first));
  if (upgrade === undefined || upgrade.read.size === 0) return { kept: [], renewed: generated };

  // Some charts render a Secret only while it does not exist.
  const rendered = valuesIn(upgrade.result);
  const isOmitted = (one: SecretValue) =>
    upgrade.read.has(one) && !rendered.some((other) => isSameSecret(one, other));
  const omitted = installed[0].filter((document) =>
    valuesIn([document]).some((one) => first.some((other) => isSameSecret(one, other) && isOmitted(other))),
  );
  const documents = action === 'install' ? installed[0] : [...omitted, ...upgrade.result];
  const applied = valuesIn(documents);
  const upgraded = [...valuesIn(omitted), ...rendered];
  const same = generated
    .filter((one) => valueUnderSameKey(one, upgraded) === one.value)
    // Of two copies of a value, the one that the chart reads decides.
    .toSorted((a, b) => Number(upgrade.read.has(b)) - Number(upgrade.read.has(a)));
  const changing = applied.filter(
    (one) => valueUnderSameKey(one, generated) && !valueUnderSameKey(one, same),
  );
  const hashes = await hashesOf(same, changing, first, chart);
  const kept = [...hashes, ...replaceable(same, changing, objectsIn(documents))];
  const stays = (one: SecretValue) =>
    valueUnderSameKey(one, kept) !== undefined ||
    (valueUnderSameKey(one, same) !== undefined && kept.some((inner) => containsValue(one, inner)));
  return {
    documents,
    kept,
    renewed: generated.filter((one) => valueUnderSameKey(one, applied) && !stays(one)),
  };
}

const BCRYPT = /\$2[aby]\$\d\d\$/;
/** bcrypt refuses a password of more than 72 bytes. */
const TOO_LONG_TO_HASH = btoa('x'.repeat(80));

/**
 * Finds the bcrypt hashes of kept values, which their salt makes look newly generated. They must stay with their
 * passwords. A hash is of a kept value if the chart can no longer compute it when those values are too long.
 */
async function hashesOf(
  same: readonly SecretValue[],
  changing: readonly SecretValue[],
  all: readonly SecretValue[],
  { namespace, upgradeWith }: ChartRenderings,
): Promise<SecretValue[]> {
  const isHash = (value = '') => BCRYPT.test(decodeValue(value));
  const hashes = changing.filter(({ value }) => isHash(value));
  if (hashes.length === 0 || same.length === 0) return [];
  const secrets = all.map((one) =>
    same.includes(one) && !isPem(one) ? { ...one, value: TOO_LONG_TO_HASH } : one,
  );
  const values = secretValuesOf(
    objectsIn((await unlessRefused(upgradeWith(secrets)))?.result ?? []),
    namespace,
  );
  return hashes.filter((one) => !isHash(valueUnderSameKey(one, values)));
}

const isPem = ({ value }: SecretValue): boolean => decodeValue(value).startsWith('-----BEGIN ');
const isCertificate = ({ value }: SecretValue): boolean =>
  decodeValue(value).startsWith('-----BEGIN CERTIFICATE');

/** Selects the values that the border can replace without breaking what the chart has built from them. */
function replaceable(
  same: readonly SecretValue[],
  changing: readonly SecretValue[],
  objects: readonly KubernetesObject[],
): KeptValue[] {
  const belongsToCertificate = (one: SecretValue) =>
    isPem(one) && same.some((other) => isSameSecret(one, other) && isCertificate(other));
  // A new certificate is signed by the CA that was rendered with it, and not by the cluster's.
  const issuesCertificates = changing.some(isCertificate);
  const namesAnObject = ({ value }: SecretValue) =>
    objects.some(({ metadata }) => metadata.name.includes(decodeValue(value)));
  return same
    .filter((one) => !namesAnObject(one) && !same.some((inner) => containsValue(one, inner)))
    .flatMap((one): KeptValue[] => {
      if (!belongsToCertificate(one)) return [one];
      return issuesCertificates ? [] : [{ ...one, isCertificate: true }];
    });
}
