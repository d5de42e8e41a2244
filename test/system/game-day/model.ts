/** What should be true. It follows from the users' commands and their outcomes, never from the product's records. */
import { isDeepStrictEqual } from 'node:util';

export const SERVICES = ['web', 'api'];

export class Model {
  /** The committed revisions of each service, oldest first, as `{ version, count }`. */
  revisions = { web: [], api: [] };
  /** The values of the Secrets that must exist. */
  secrets = [];
  directors = 1;
  borders = 1;
  /** A range, because a replacement that ends early may leave both machines in service. */
  workers = { min: 3, max: 3 };
  /** The ids of the instances that the zone must replace by itself, and of those that an update must have replaced. */
  lost = [];
  outdated = [];

  committed = (service) => this.revisions[service].at(-1);

  commit(service, changes) {
    this.revisions[service].push({ count: 2, ...this.committed(service), ...changes });
  }

  /** The revision that `service rollback` must return to. */
  previous = (service) =>
    this.revisions[service].findLast((one) => !isDeepStrictEqual(one, this.committed(service)));

  /** Returns the function that puts the model back as a restore of a backup from now would. */
  snapshot() {
    const secrets = this.secrets;
    const services = SERVICES.map((name) => [name, this.committed(name)]);
    return () => {
      this.secrets = secrets;
      for (const [name, revision] of services) this.commit(name, revision);
    };
  }
}
