/** Guesses from their configuration which services of an application call which others. */
import { stringifyExactJson } from '../../../domain/input/exact-json.ts';
import type { ManifestObject } from '../../applications/read.ts';
import { mapAt, podSpecIn, selects, usedBy } from '../../../domain/applications/references.ts';
import { isConfiguration } from '../../../domain/applications/bundle.ts';

interface Member {
  readonly service: string;
  readonly position: number;
  /** The names of the Kubernetes Services that select its pods. */
  readonly names: readonly string[];
  /** Its pod spec, and the ConfigMaps and Secrets that the pods read. */
  readonly text: string;
}

export class StartOrder {
  readonly #members = new Map<ManifestObject, Member>();
  readonly #byName: ReadonlyMap<string, readonly { readonly member: Member }[]>;

  /** @param beside returns the objects of a Deployment that are in its namespace */
  constructor(
    services: ReadonlyMap<string, ManifestObject>,
    beside: (deployment: ManifestObject) => readonly ManifestObject[],
  ) {
    for (const [position, [service, deployment]] of [...services].entries()) {
      const objects = beside(deployment);
      const names = objects
        .filter(({ object }) => object.kind === 'Service' && selects(object, deployment.object))
        .map(({ object }) => object.metadata.name);
      this.#members.set(deployment, { service, position, names, text: configurationOf(deployment, objects) });
    }
    const named = [...this.#members.values()].flatMap((member) =>
      member.names.map((name) => ({ name, member })),
    );
    this.#byName = Map.groupBy(named, ({ name }) => name.toLowerCase());
  }

  /** The services that a Deployment seems to call, in the order of the manifests. */
  servicesBefore(deployment: ManifestObject): string[] {
    const caller = this.#members.get(deployment);
    if (caller === undefined) return [];
    const words = new Set(caller.text.toLowerCase().match(/[\w-]+/g));
    const mentioned = new Set(
      [...words].flatMap((word) => this.#byName.get(word) ?? []).map(({ member }) => member),
    );
    return [...mentioned]
      .filter((other) => other !== caller && evidenceOfCalls(caller, other) > evidenceOfCalls(other, caller))
      .toSorted((a, b) => a.position - b.position)
      .map(({ service }) => service);
  }
}

/** 2 if the caller's configuration has a Service of the callee as an address, 1 if it only has that word, else 0. */
function evidenceOfCalls({ text }: Member, { names }: Member): number {
  if (names.length === 0) return 0;
  const escaped = names.map((name) => name.replaceAll(/\W/g, '\\$&'));
  const word = String.raw`(?<![\w-])(${escaped.join('|')})(?![\w-])`;
  const address = String.raw`(//|@|(host|addr|server)\w*\W+(value\W+)?)${word}|${word}:\d`;
  return [word, address].filter((pattern) => new RegExp(pattern, 'i').test(text)).length;
}

function configurationOf({ object: deployment }: ManifestObject, beside: readonly ManifestObject[]): string {
  const entries = usedBy(deployment, beside)
    .filter(({ object }) => isConfiguration(object))
    .flatMap(({ object }) =>
      Object.entries(mapAt(object, 'data')).map(
        ([key, value]) =>
          `${key} ${Buffer.from(String(value), object.kind === 'Secret' ? 'base64' : 'utf8').toString()}`,
      ),
    );
  return [stringifyExactJson(podSpecIn(deployment) ?? {}), ...entries].join('\n');
}
