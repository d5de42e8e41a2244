/** Counts what a backup holds, from the keys of its etcd. */
import { DAY } from '../durations.ts';
import { parseRegistryKey } from './registry-keys.ts';
import type { BackupContents } from '../etcd/backup.ts';
import { APPLICATION_KINDS } from '../etcd/content-measures.ts';

const setOf = (names: string): ReadonlySet<string> => new Set(names.split(/\s+/));

/** Kinds whose number follows the load or the time of day. Do not change this list: the totals of all releases are compared. */
const TRANSIENT_KINDS =
  setOf(`certificatesigningrequests ciliumendpoints ciliumidentities controllerrevisions csinodes endpoints
  endpointslices events jobs leases nodes pods replicasets volumeattachments`);

/** More such kinds, mostly of well-known controllers. They are in the totals, but are not counted by kind. */
const DERIVED_KINDS =
  setOf(`analysisruns blockaffinities certificaterequests challenges ciliumnodes cninodes csistoragecapacities
  ephemeralrunners ipaddresses ipamblocks ipamhandles namespaces nodeclaims orders pipelineruns resourceclaims
  resourceslices taskruns workflows workflowtaskresults`);

/** A younger namespace may be a preview environment, whose deletion is routine. */
const LASTING_NAMESPACE_MS = 14 * DAY;

/** The contents pass through the workflow's history, whose payloads stay below 32 KiB. */
const MAX_CHARACTERS = 24_000;
const MAX_NAMESPACE_CHARACTERS = 12_000;
const MAX_KIND_CHARACTERS = 8_000;
/** What JSON adds to the name of a kind. */
const CHARACTERS_PER_KIND = 32;

type NamespaceCounts = NonNullable<BackupContents['byNamespace']>[string];

export class ContentCounter {
  /** The namespaces from after the cluster's first day, newest first. */
  readonly #laterNamespaces: ReadonlyMap<string, NamespaceCounts>;
  readonly #namespaces: string[] = [];
  readonly #byNamespace = new Map<string, number>();
  readonly #byKind = new Map<string, { all: number; lasting: number }>();
  #objects = 0;
  #applicationObjects = 0;

  /**
   * @param createdAt when each namespace was created, if that is known. The namespaces of a cluster's first day are lasting.
   * @param takenAt when the snapshot was taken. All times are milliseconds since the epoch.
   */
  constructor(createdAt: ReadonlyMap<string, number>, takenAt: number) {
    const firstDayEnd = (createdAt.get('kube-system') ?? Infinity) + DAY;
    this.#laterNamespaces = new Map(
      [...createdAt]
        .filter(([, at]) => at > firstDayEnd)
        .toSorted(([, a], [, b]) => b - a)
        .map(([name, at]) => [name, { isRecent: at > takenAt - LASTING_NAMESPACE_MS, kinds: {} }]),
    );
  }

  /** @param key without `/registry/` */
  add(key: string): void {
    const parsed = parseRegistryKey(key);
    if (parsed === undefined || TRANSIENT_KINDS.has(parsed.plural)) return;
    const { folder, group, plural, namespace = '', name } = parsed;
    this.#objects += 1;
    if (folder === 'namespaces') this.#namespaces.push(name);
    this.#byNamespace.set(namespace, (this.#byNamespace.get(namespace) ?? 0) + 1);
    if (namespace.startsWith('kube-')) return;
    if (namespace !== '') this.#applicationObjects += 1;
    if (DERIVED_KINDS.has(plural) || plural.endsWith('reports')) return;
    const kind = group === undefined ? plural : `${plural}.${group}`;
    const count = this.#byKind.get(kind) ?? { all: 0, lasting: 0 };
    count.all += 1;
    const later = this.#laterNamespaces.get(namespace);
    if (later !== undefined) later.kinds[kind] = (later.kinds[kind] ?? 0) + 1;
    if (!later?.isRecent) count.lasting += 1;
    this.#byKind.set(kind, count);
  }

  contents(): BackupContents {
    const sizeOf = (namespace: string): number => this.#byNamespace.get(namespace) ?? 0;
    let namespaceRoom = MAX_NAMESPACE_CHARACTERS;
    let kindRoom = MAX_KIND_CHARACTERS;
    const namespaces = this.#namespaces
      .toSorted((a, b) => sizeOf(b) - sizeOf(a))
      .filter((name) => (namespaceRoom -= name.length + 3) >= 0);
    const kinds = [...this.#byKind]
      .toSorted(([, a], [, b]) => b.all - a.all)
      .filter(
        ([kind]) => APPLICATION_KINDS.has(kind) || (kindRoom -= kind.length + CHARACTERS_PER_KIND) >= 0,
      );
    const unlisted = this.#namespaces.length - namespaces.length;
    const unlistedKinds = this.#byKind.size - kinds.length;
    return this.#withNamespaceCounts({
      objects: this.#objects,
      applicationObjects: this.#applicationObjects,
      namespaces: namespaces.toSorted(),
      ...(unlisted > 0 && { unlisted }),
      kinds: Object.fromEntries(kinds),
      ...(unlistedKinds > 0 && { unlistedKinds }),
    });
  }

  #withNamespaceCounts(contents: BackupContents): BackupContents {
    let room = MAX_CHARACTERS - JSON.stringify(contents).length;
    const all = [...this.#laterNamespaces];
    const listed = all.filter((entry) => (room -= JSON.stringify(entry).length) >= 0);
    // A recent namespace that was left out would be taken for a lasting namespace.
    if (all[listed.length]?.[1].isRecent) return { ...contents, hasTooManyRecent: true };
    return { ...contents, byNamespace: Object.fromEntries(listed) };
  }
}
