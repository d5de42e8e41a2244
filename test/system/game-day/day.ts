/** The state of a game day: its zone, model and clients, and the round that is being played. */
import assert from 'node:assert/strict';
import { drawPoints } from '../../sampling.ts';
import { dedicatedPool } from '../../zone/demand.ts';
import { OwnZone } from '../../zone/own-zone.ts';
import { assertServiceRuns, checkZone, secretValues } from './checker.ts';
import { Clients } from './clients.ts';
import { kubectl, mustRun, record, running, transcript, ZONE } from './commands.ts';
import { Model, SERVICES } from './model.ts';
import { complete, continueCanary, control, openOperations, settle } from './operator.ts';
import { writeRelease } from './releases.ts';

export class Day {
  model = new Model();
  zone = new OwnZone(6);
  /** The zone begins with one border, one director and no zone watch. */
  zoneFile = this.zone.file({
    workers: [
      { instanceType: 't3.medium', count: 1 },
      { instanceType: 't3.large', count: 2, maxSurge: 2, spot: true },
      dedicatedPool('batch', { instanceType: 't3.small', max: 2 }),
    ],
    ingress: {},
    backups: { every: '10m', keep: { last: 50 } },
  });
  clients = new Clients(this.zone.domain, (finding) => this.report(finding));
  /** The functions that end the faults in force. */
  faults = [];
  /** What remains to be done once the round's zone has settled and was checked. */
  afterRound = [];
  #title = '';
  #draws = 0;
  #names = 0;
  #findings = [];
  #hasFailed = false;

  /** Depends on the round's title, so that a round that is played alone draws the same numbers. */
  drawNumber = (first, last) => drawPoints(`${this.#title} ${this.#draws++}`, 1, first, last)[0];
  draw = (choices) => choices[this.drawNumber(0, choices.length - 1)];

  /** Fails the round, but lets it go on. */
  report(finding) {
    record(`# FAILED: ${finding}`);
    this.#findings.push(finding);
  }

  #loss = { seconds: 0, reasons: [] };

  /** Allows for one more cause of failed requests, until the zone has been checked. */
  async mayLose(seconds, why) {
    if (seconds === 0) return;
    this.#loss = { seconds: this.#loss.seconds + seconds, reasons: [...this.#loss.reasons, why] };
    await this.clients.mayLose(this.#loss.seconds, this.#loss.reasons.join(' and '));
  }

  async writeSecret() {
    const name = `order-${++this.#names}`;
    await mustRun(kubectl(`-n shop create secret generic ${name} --from-literal=value=${name}`));
    this.model.secrets = [...this.model.secrets, name];
  }

  /** Prepares a new version. Returns the command that rolls to it, and the function that tells the model of its commit. */
  prepareRelease(service, strategy = {}, defect = {}) {
    const version = `${service}-v${++this.#names}`;
    const { count } = this.model.committed(service) ?? { count: 2 };
    const file = writeRelease({ service, version, count, strategy, defect });
    if (defect.reason === undefined || defect.answers) this.clients.mayGet(version);
    return {
      command: this.model.committed(service)
        ? `service roll ${ZONE} ${service} --file ${file}`
        : `service apply ${file} --zone ${ZONE}`,
      commit: () => this.model.commit(service, { version, count }),
    };
  }

  /** Rolls to a good version, and lets its canary continue. */
  async release(service, strategy) {
    const { command, commit } = this.prepareRelease(service, strategy);
    await complete(this, command, { choose: continueCanary });
    commit();
  }

  async rollBack(service, options) {
    const previous = this.model.previous(service);
    this.clients.mayGet(previous.version);
    await complete(this, `service rollback ${ZONE} ${service}`, options);
    this.model.commit(service, previous);
  }

  async endFaults() {
    for (const end of this.faults.splice(0).toReversed()) await end();
  }

  async check() {
    await checkZone(this);
    this.#loss = { seconds: 0, reasons: [] };
  }

  async begin() {
    await mustRun(`zone create ${this.zoneFile} --yes --on-failure keep`);
    for (const service of SERVICES) await this.release(service);
    await mustRun(kubectl('create namespace shop'));
    await this.writeSecret();
    await this.clients.mustGetCommitted(this.model);
  }

  async play({ title, play }) {
    [this.#title, this.#draws] = [title, 0];
    const { length } = transcript;
    record(`# ROUND: ${title}`);
    try {
      await play(this);
      await this.endFaults();
      await this.check();
      while (this.afterRound.length > 0) await this.afterRound.pop()();
    } catch (error) {
      this.#hasFailed = true;
      this.report([error.message, error.cause?.message].filter(Boolean).join('\n'));
      console.log(error.stack);
    }
    this.#assertNoFindings(transcript.slice(length));
  }

  /** Brings the zone and the model together again after a round that broke off. The day ends if that fails. */
  async recoverIfFailed() {
    if (!this.#hasFailed) return;
    this.#hasFailed = false;
    record('# RECOVERY from the failed round');
    await this.clients.stop();
    await this.endFaults();
    for (const { id, actor } of await openOperations())
      if (!actor?.includes('watch:')) await control(id, 'abort');
    await settle(this);
    for (const service of SERVICES)
      await assertServiceRuns(this.model, service).catch(() => this.release(service));
    this.model.secrets = await secretValues();
    this.model.workers = { min: 3, max: (await running('worker')).length };
    await this.check();
    while (this.afterRound.length > 0) await this.afterRound.pop()();
    // The failed round is to blame for these.
    this.#findings = [];
  }

  async end() {
    await this.clients.stop();
    this.#assertNoFindings([]);
  }

  #assertNoFindings(steps) {
    const findings = this.#findings.splice(0);
    if (findings.length > 0) assert.fail([...findings, '', ...steps].join('\n'));
  }
}
