/** The Ingresses of an application whose hosts do not answer, as its result reports them. */
import { printable } from '../text/printable.ts';
import { truncate } from '../text/truncate.ts';

export interface UnservedIngress {
  /** `<namespace>/<name>` */
  readonly ingress: string;
  /** The hosts that do not answer. `*` stands for a rule without a host. */
  readonly hosts: readonly string[];
  /** Set if some paths of those hosts do answer. */
  readonly isPartial?: true;
  /** False if the routers have all its routes, and it only lacks a Service or a certificate. */
  readonly isRefused: boolean;
  readonly reasons: readonly string[];
}

const MAX_INGRESSES = 10;
const MAX_HOSTS = 5;
const MAX_REASONS = 3;

/** Short enough for a workflow's history. The plan that the user reads has the rest. */
export const shortenUnserved = (all: readonly UnservedIngress[]): UnservedIngress[] =>
  all.slice(0, MAX_INGRESSES).map(({ hosts, reasons, ...one }) => ({
    ...one,
    hosts: hosts.slice(0, MAX_HOSTS).map((host) => truncate(host, 253)),
    reasons: reasons.slice(0, MAX_REASONS).map((reason) => truncate(reason, 250)),
  }));

/** The last lines of a result. */
export const unservedLines = (all: readonly UnservedIngress[] = []): string[] =>
  all.map(({ ingress, hosts, isPartial, reasons }) => {
    const names = hosts.map((host) => (host === '*' ? 'any other host' : host)).join(', ');
    return printable(
      `${isPartial ? 'answers only in part' : 'does not answer'}: ${names} (Ingress ${ingress}: ${reasons.join('; ')})`,
    );
  });

/** The field `unserved` of a result, if there is anything to report. */
export function unservedField(lives: readonly { readonly unserved?: readonly UnservedIngress[] }[] = []): {
  readonly unserved?: readonly UnservedIngress[];
} {
  const unserved = shortenUnserved(lives.flatMap((one) => one.unserved ?? []));
  return unserved.length === 0 ? {} : { unserved };
}
