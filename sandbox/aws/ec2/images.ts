/**
 * Stores the sandbox's AMIs and snapshots, bypassing the emulator. Each is an ordered list of overlay layers (folders).
 * They are saved to disk and survive a sandbox restart.
 */
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { writeAtomically } from '../../../connections/atomic-write.ts';

export type Tags = Record<string, string>;

export interface StoredSnapshot {
  readonly id: string;
  readonly ownerId: string;
  readonly volumeId: string;
  readonly startTime: string;
  readonly description: string;
  /** Overlay layers, top first, as absolute paths or relative to the image store. Empty for a data volume. */
  readonly layers: readonly string[];
  readonly encrypted: boolean;
  readonly kmsKeyId?: string;
  tags: Tags;
  readonly completeAt: number;
}

export interface StoredImage {
  readonly id: string;
  readonly ownerId: string;
  readonly name: string;
  readonly description: string;
  readonly creationDate: string;
  readonly architecture: string;
  readonly rootDeviceName: string;
  readonly snapshotId: string;
  readonly layers: readonly string[];
  readonly encrypted: boolean;
  readonly sourceInstanceId?: string;
  readonly sourceImageId?: string;
  readonly public: boolean;
  imdsSupport?: string;
  launchPermissions?: string[];
  tags: Tags;
  readonly availableAt: number;
}

interface Contents {
  images: StoredImage[];
  snapshots: StoredSnapshot[];
}

/** Debian's AWS account, which owns the source image of image recipes. */
export const SOURCE_IMAGE_OWNER = '136693071363';
const UNTRUSTED_OWNER = '666666666666';
export const ROOT_DEVICE = '/dev/xvda';
export const ROOT_VOLUME_GIB = '8';

export const newEc2Id = (prefix: string): string => `${prefix}${randomBytes(9).toString('hex').slice(0, 17)}`;

export class ImageStore {
  /** As recorded on AWS, EC2 tells the id of a deregistered image from an unknown id for a while. */
  readonly deregistered = new Set<string>();
  readonly #folder: string;
  readonly #file: string;
  readonly #contents: Contents;
  readonly #arriving = new Set<string>();

  constructor(folder: string) {
    mkdirSync(folder, { recursive: true });
    this.#folder = folder;
    this.#file = join(folder, 'images.json');
    this.#contents = readContents(this.#file);
  }

  get images(): readonly StoredImage[] {
    return this.#contents.images;
  }

  get snapshots(): readonly StoredSnapshot[] {
    return this.#contents.snapshots;
  }

  image(id: string): StoredImage | undefined {
    return this.images.find((image) => image.id === id);
  }

  snapshot(id: string): StoredSnapshot | undefined {
    return this.snapshots.find((snapshot) => snapshot.id === id);
  }

  /** Absolute paths of the layers, top layer first. */
  layerPaths(layers: readonly string[]): string[] {
    return layers.map((layer) => resolve(this.#folder, layer));
  }

  /** Reserves a name and path for a new layer, which is safe from cleanup until the caller calls `settle`. */
  newLayer(): { readonly name: string; readonly path: string; settle(): void } {
    const name = newEc2Id('layer-');
    this.#arriving.add(name);
    return { name, path: join(this.#folder, name), settle: () => void this.#arriving.delete(name) };
  }

  /**
   * Registers the source image of image recipes. Its id is derived from the name and folder, so it is stable across
   * sandbox restarts.
   */
  registerSource(name: string, folder: string): StoredImage {
    const hash = createHash('sha256').update(`${name}\n${folder}`).digest('hex');
    const id = `ami-${hash.slice(0, 17)}`;
    const known = this.image(id);
    if (known !== undefined) return known;
    const common = { ownerId: SOURCE_IMAGE_OWNER, layers: [folder], encrypted: false };
    const snapshotId = `snap-${hash.slice(17, 34)}`;
    const now = new Date().toISOString();
    const outdated = this.images.filter((image) => image.public && image.name === name);
    for (const image of outdated) this.#forget(image);
    const facts = { description: 'Source image of the sandbox', tags: {} };
    this.#contents.snapshots.push({
      ...common,
      ...facts,
      id: snapshotId,
      volumeId: 'vol-ffffffff',
      startTime: now,
      completeAt: 0,
    });
    const kind = { architecture: 'x86_64', rootDeviceName: ROOT_DEVICE, public: true };
    const image = { ...common, ...facts, ...kind, id, name, creationDate: now, snapshotId, availableAt: 0 };
    // Add a decoy: on AWS, any account can publish a newer image under the same name.
    const soon = new Date(Date.now() + 3_600_000).toISOString();
    const decoy = { ...image, id: newEc2Id('ami-'), ownerId: UNTRUSTED_OWNER, creationDate: soon };
    this.#contents.images.push(image, decoy);
    this.save();
    return image;
  }

  addImage(image: StoredImage): void {
    this.#contents.images.push(image);
    this.save();
  }

  addSnapshot(snapshot: StoredSnapshot): void {
    this.#contents.snapshots.push(snapshot);
    this.save();
  }

  removeImage(id: string): void {
    this.deregistered.add(id);
    this.#contents.images = this.images.filter((image) => image.id !== id);
    this.save();
  }

  removeSnapshot(id: string): void {
    this.#contents.snapshots = this.snapshots.filter((snapshot) => snapshot.id !== id);
    this.save();
  }

  /** Writes the store to disk atomically. */
  save(): void {
    writeAtomically(this.#file, JSON.stringify(this.#contents, undefined, 1));
  }

  /** Deletes layers that are not in `inUse` and that no image or snapshot references. */
  async removeUnused(inUse: Iterable<string>): Promise<void> {
    const needed = new Set([...inUse, ...this.#arriving]);
    for (const { layers } of [...this.images, ...this.snapshots])
      for (const layer of layers) needed.add(layer);
    for (const name of readdirSync(this.#folder)) {
      if (!name.startsWith('layer-') || needed.has(name)) continue;
      await rm(join(this.#folder, name), { recursive: true, force: true });
    }
  }

  #forget(image: StoredImage): void {
    this.#contents.images = this.images.filter((each) => each !== image);
    this.#contents.snapshots = this.snapshots.filter((each) => each.id !== image.snapshotId);
  }
}

function readContents(file: string): Contents {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Contents;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { images: [], snapshots: [] };
    throw new Error(`Cannot read the images in "${file}": expected JSON`, { cause: error });
  }
}
