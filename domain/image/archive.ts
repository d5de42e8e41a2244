/**
 * Recipe archives, and the zone store keys of archives and bake results.
 *
 * An archive holds `recipe.json`, `install.sh`, `units/<unit>` and, below `root/`, each file and empty folder at its
 * path on the machine.
 */
export interface ArchiveEntry {
  /** The path in the archive, with forward slashes. An empty folder's path ends with a slash. */
  readonly path: string;
  readonly mode: number;
  readonly bytes: number;
  /** The SHA-256 of the contents, in hexadecimal. */
  readonly sha256: string;
}

/** Version of the archive format. Increment it if the same files would be packed or unpacked differently. */
const ARCHIVE_FORMAT = 1;

export const compareEntriesByPath = (a: ArchiveEntry, b: ArchiveEntry): number =>
  a.path < b.path ? -1 : a.path > b.path ? 1 : 0;

/**
 * Formats a file mode for the archive listing. Mode 0 is written as "none", not "0000", to get a new digest: releases
 * up to 0.2.0 listed "0000" but packed 0644, and those archives might still be stored.
 */
const modeText = (mode: number): string => (mode === 0 ? 'none' : mode.toString(8).padStart(4, '0'));

/** The text whose SHA-256 is the archive's digest: a line per entry, in order of path. */
export function canonicalArchiveListing(entries: readonly ArchiveEntry[]): string {
  const lines = [...entries]
    .sort(compareEntriesByPath)
    .map(({ path, mode, sha256 }) => `${modeText(mode)} ${sha256} ${path}\n`);
  return `zonewright-archive ${ARCHIVE_FORMAT}\n${lines.join('')}`;
}

export const recipeArchiveKey = (digest: string): string => `recipes/${digest}.tar.gz`;

/**
 * The zone store prefix that an image build writes to. Each attempt has a subfolder, by default named after its
 * instance.
 */
export const bakePrefix = (bakeId: string): string => `bakes/${bakeId}/`;
/** The zone store key of an image build's log. The builder instance rewrites it periodically while it runs. */
export const bakeLogKey = (bakeId: string, attempt: string): string => `${bakePrefix(bakeId)}${attempt}/log`;
/** The zone store key of an image build's result. The builder instance writes it once, at the end. */
export const bakeResultKey = (bakeId: string, attempt: string): string =>
  `${bakePrefix(bakeId)}${attempt}/result.json`;

/** The prefix to which a boot test writes, in a folder named after its instance id. */
export const bootTestPrefix = (bakeId: string): string => `bakes/${bakeId}/test/`;
export const bootTestResultKey = (bakeId: string, instanceId: string): string =>
  `${bootTestPrefix(bakeId)}${instanceId}/result.json`;
