/** A versioned bucket in memory, as the backup catalogue sees it. */
export class Refused extends Error {}

export class ModelBucket {
  /** By key. Only the newest version of each object is kept. */
  objects = new Map();
  cache = new Map();
  /** The kind of request that fails: `list`, `read`, `write` or `delete`. */
  refuses;
  requests = 0;
  now = Date.parse('2030-01-07T00:00:00Z');
  #versions = 0;

  put(key, document, bytes) {
    const text = JSON.stringify(document);
    const versionId = `v${++this.#versions}`;
    const state = { isCurrent: true, isArchived: false, modifiedAt: new Date(this.now) };
    this.objects.set(key, { key, text, versionId, etag: versionId, bytes: bytes ?? text.length, ...state });
    return versionId;
  }

  below(prefix) {
    return [...this.objects.values()].filter(({ key }) => key.startsWith(prefix));
  }

  request(kind) {
    this.requests += 1;
    if (this.refuses === kind) throw new Refused(kind);
  }

  async list(prefix) {
    return (await this.listVersions(prefix)).filter(({ isCurrent }) => isCurrent);
  }

  async listVersions(prefix) {
    this.request('list');
    return this.below(prefix);
  }

  async read(key) {
    this.request('read');
    const object = this.objects.get(key);
    return object?.isCurrent ? object : undefined;
  }

  async readVersion({ key }) {
    this.request('read');
    return this.objects.get(key)?.text;
  }

  async write(key, text, seen) {
    this.request('write');
    const object = this.objects.get(key);
    if ((object?.isCurrent ? object.etag : undefined) !== seen) return false;
    this.put(key, JSON.parse(text));
    return true;
  }
}
