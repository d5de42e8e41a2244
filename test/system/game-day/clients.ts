/** The services' clients. They send requests all day, through the DNS name of the borders, and retry none. */
import { startHttpLoadGenerator } from '../../../sandbox/load/load.ts';
import { lookup } from '../../zone/own-zone.ts';
import { record } from './commands.ts';
import { SERVICES } from './model.ts';
import { INGRESS_HOST } from './releases.ts';

/** Requests per second to each service. Those to `web` reuse their connections. */
const RATE = 5;

export class Clients {
  #domain;
  #report;
  #period;
  /** The versions that may answer. A version's name begins with that of its service. */
  #versions = new Set();

  /** @param report is called with each broken expectation */
  constructor(domain, report) {
    this.#domain = domain;
    this.#report = report;
  }

  mayGet(version) {
    this.#versions.add(version);
  }

  /** From now on, each service may fail as many requests as it gets in `seconds`. */
  async mayLose(seconds, why) {
    record(`# ${seconds * RATE} requests to each service may fail: ${why}`);
    await this.#begin(seconds * RATE, why);
  }

  /** From now on, every request must get the committed version. */
  async mustGetCommitted(model) {
    this.#versions = new Set(SERVICES.map((service) => model.committed(service).version));
    await this.#begin(0, 'nothing is wrong');
  }

  /** Returns once the requests of the previous period have ended, so that a fault that follows cannot hit them. */
  async #begin(maxFailures, why) {
    const loads = SERVICES.map((service) => {
      const border = `http://border.${this.#domain}/`;
      const target =
        service === 'api' ? { url: border, host: INGRESS_HOST } : { url: `${border}${service}/` };
      return startHttpLoadGenerator({
        ...target,
        rate: RATE,
        keepAlive: service === 'web',
        lookup: lookup(),
      });
    });
    const previous = this.#period;
    this.#period = { loads, maxFailures, why, versions: this.#versions, since: process.uptime() };
    if (previous) await this.#judge(previous);
  }

  async stop() {
    const last = this.#period;
    this.#period = undefined;
    if (last) await this.#judge(last);
  }

  async #judge({ loads, maxFailures, why, versions, since }) {
    const reports = await Promise.all(loads.map((load) => load.stop()));
    for (const [at, { sent, failed, errors, failures, answers }] of reports.entries()) {
      const service = SERVICES[at];
      const [first, last] = [failures[0], failures.at(-1)].map((one) =>
        Math.round(since + one?.atMs / 1_000),
      );
      const lost = `${failed} of ${sent} requests to ${service} failed from ${first} s to ${last} s: ${JSON.stringify(errors)}`;
      if (failed > maxFailures) this.#report(`${lost}; at most ${maxFailures} may while ${why}`);
      else if (failed > 0) record(`# ${lost}`);
      for (const [answer, count] of Object.entries(answers))
        if (!versions.has(answer) || !answer.startsWith(service))
          this.#report(
            `${String(count)} requests to ${service} got "${answer}", expected ${[...versions].join(', ')}`,
          );
    }
  }
}
