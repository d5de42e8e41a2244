/**
 * Judges a zone's days, from the model of EC2 and from what a receiver of notifications gets by default:
 *
 * 1. The only copy of data is not deleted, nor its workload evicted.
 * 2. Ten minutes after the last fault, plus five for each boot, the zone serves and has its API, unless a question about data or
 *    the daily limit has been sent.
 * 3. A machine that works is not stopped, and the number of machines stays bounded.
 * 4. Every outage of more than five minutes and every deletion is notified.
 */
import { Context } from '@temporalio/activity';
import { operationEvents, zoneWatchEvents } from '../../../clients/notify/events.ts';
import { DAY, HOUR, MINUTE } from '../../../domain/durations.ts';
import { fromPayload } from '../simulator/payloads.ts';

/** What each launch or start adds to the time that a recovery may take: a stop, a boot, and the checks. */
const BOOT_MS = 5 * MINUTE;

export class Judge {
  readonly problems = new Set();
  lastOutageAt = 0;
  readonly #days;
  readonly #notified = new Map();
  /** What must be notified, and by when. */
  #owed: { what: string; from: number; by: number; workflowId?: string }[] = [];
  #disturbedAt = 0;
  #outageSince;
  /** The instances that a watch has begun to replace, with the time. */
  readonly #replaced = new Map();
  readonly #initial;

  constructor(days) {
    this.#days = days;
    this.#initial = days.ec2.living().length;
  }

  #fail(rule, text) {
    if ([...this.problems].some((one) => one.startsWith(rule))) return;
    this.#days.log(`!! ${rule}: ${text}`);
    this.problems.add(`${rule}: ${text}`);
  }

  /** A fault has begun or ended. */
  disturbed() {
    this.#disturbedAt = this.#days.now;
  }

  get #caller() {
    const { info } = this.#days.simulator.findRun(Context.current().info.workflowExecution.workflowId);
    return (info.root ?? info).workflowId;
  }
  get #isByWatch() {
    return /^(spot-)?watch-/.test(this.#caller);
  }

  #note(verb, { machine, noticeAt, retiresAt }) {
    this.#days.log(`   ${verb} ${machine}`);
    // A user's operation and a retirement are allowed to interrupt a zone with one machine of a role.
    if (!this.#isByWatch || retiresAt || noticeAt) this.disturbed();
  }

  launches(instance) {
    this.#note('launches', instance);
    const { length } = this.#days.ec2.living();
    if (length > this.#initial + 2 + this.#days.joinedByUsers)
      this.#fail('rule 3', `the zone of ${this.#initial} has ${length} machines`);
  }

  starts(instance) {
    this.#note('starts', instance);
  }

  stops(instance) {
    this.#note('stops', instance);
    const isHealthy =
      this.#days.now - (instance.worksSince ?? Infinity) > MINUTE && this.#days.ec2.works(instance);
    if (
      this.#isByWatch &&
      // A restore reboots every worker node, so that no kubelet keeps what etcd has forgotten.
      !Context.current().info.workflowExecution.workflowId.startsWith('restore-') &&
      isHealthy &&
      instance.hasJoined &&
      !instance.retiresAt &&
      !instance.noticeAt &&
      this.#isSeen(instance)
    )
      this.#fail('rule 3', `${instance.machine} was stopped although it worked`);
  }

  /** True if a source other than EC2 can find the machine healthy. */
  #isSeen({ role, id }) {
    const { cluster } = this.#days;
    return role === 'border' ? cluster.registered.has(id) : cluster.hasApi;
  }

  #holdsOnlyCopy({ role, state, holdsData, noticeAt, hasJoined }) {
    const { story, cluster } = this.#days;
    if (state === 'terminated' || noticeAt) return false;
    return holdsData || (role === 'director' && hasJoined && !story.zone.hasEtcdVolume && !cluster.hasApi);
  }

  evicts(instance) {
    if (this.#isByWatch && instance && this.#holdsOnlyCopy(instance))
      this.#fail('rule 1', `the workload of ${instance.machine} was evicted`);
  }

  deletes(instance) {
    if (instance.state === 'running') this.stops(instance);
    this.#note('deletes', instance);
    if (!this.#isByWatch) return;
    if (this.#holdsOnlyCopy(instance))
      this.#fail('rule 1', `${instance.machine} was deleted with the only copy of its data`);
    const { workflowId } = Context.current().info.workflowExecution;
    if (instance.hasJoined)
      this.#owed.push({
        what: `the deletion of ${instance.machine}`,
        from: this.#days.now - HOUR,
        by: this.#days.now + HOUR,
        workflowId,
      });
  }

  /** Called for each operation that a watch starts. */
  begins(type, input) {
    const { story, now } = this.#days;
    if (input.doubt !== undefined) return;
    if (type === 'EtcdRestore' && !story.zone.selfReplace.restore)
      this.#fail('rule 1', 'a backup was restored without permission');
    const isRepair =
      type === 'EtcdRestore' ||
      (type === 'NodeReplace' &&
        input.repair &&
        !input.repair.isRetirement &&
        !input.restart &&
        !input.repair.onlyRegisters &&
        input.instanceId);
    if (isRepair && !this.#replaced.has(input.instanceId ?? input.onlyIfLost))
      this.#replaced.set(input.instanceId ?? input.onlyIfLost, now);
  }

  /** Does what the notifier does. */
  #poll() {
    const { simulator, now, ended } = this.#days;
    const summaries = simulator.runs
      .filter((run) => run.memo.explain && (run.isOpen || now - ended.get(run) < 5 * MINUTE))
      .map((run) => {
        const said = fromPayload(run.memo.explain);
        const { workflowId: id, workflowType: type, firstExecutionRunId } = run.info;
        const end = run.isOpen
          ? { said }
          : {
              endedAt: new Date(ended.get(run)).toISOString(),
              ...(run.status === 'TERMINATED' && { state: 'terminated' }),
              ...(said.state === 'failed' && { failure: said.headline }),
            };
        return { ...said, id, type, operation: `${id}.${firstExecutionRunId}`, ...end };
      });
    const { watch } = simulator.findRun('watch-zone03').memo;
    const events = [
      ...summaries.flatMap((one) => operationEvents(one, '')),
      ...(watch ? zoneWatchEvents('zone03', fromPayload(watch), now) : []),
    ];
    // The outbox sends an automatic restore to the receivers of failures.
    const isSent = ({ event, operation }) => event !== 'done' || operation.type === 'EtcdRestore';
    for (const event of events.filter(isSent)) {
      if (!this.#notified.has(event.key)) this.#days.log(`   notifies: ${event.text}`);
      this.#notified.set(event.key, { ...event, lastAt: now });
    }
  }

  #wasNotified(from, test = () => true) {
    return [...this.#notified.values()].some((one) => one.lastAt >= from && test(one));
  }

  /** True if a question has been sent that the data or the zone file's limit requires. */
  #awaitsAnswer() {
    const { ec2, story, cluster, now } = this.#days;
    const wasAsked = (pattern) =>
      this.#wasNotified(now - 15 * MINUTE, ({ event, text }) => event === 'question' && pattern.test(text));
    const used = [...this.#replaced.values()].filter((at) => now - at < DAY + HOUR).length;
    return (
      (ec2.living('worker').some((one) => one.holdsData && !ec2.works(one)) && wasAsked(/only copy/)) ||
      (!story.zone.hasEtcdVolume && !cluster.hasApi && wasAsked(/restore etcd/)) ||
      (used >= (story.zone.selfReplace.most ?? 3) && wasAsked(/replaced within a day/))
    );
  }

  /** Called once a minute. */
  look() {
    const { ec2, cluster, now, openFaults, isControlPlaneDown } = this.#days;
    for (const one of ec2.living()) one.worksSince = ec2.works(one) ? (one.worksSince ?? now) : undefined;
    if (isControlPlaneDown) {
      // CloudWatch's alarm about the control plane is the notification then.
      this.#outageSince = undefined;
      for (const one of this.#owed) one.by += MINUTE;
      return this.disturbed();
    }
    this.#poll();
    const isUp = cluster.serves && cluster.hasApi;
    const hasRecovered = isUp && this.#outageSince !== undefined;
    if (!isUp) this.lastOutageAt = now;
    this.#outageSince = isUp ? undefined : (this.#outageSince ?? now);
    if (Math.round((now - this.#outageSince) / MINUTE) === 6)
      this.#owed.push({ what: 'an outage', from: this.#outageSince, by: now + 5 * MINUTE });
    this.#owed = this.#owed.filter(
      ({ from, workflowId }) =>
        !this.#wasNotified(
          from,
          ({ event, operation }) =>
            event !== 'maintenance' && operation?.id === (workflowId ?? operation?.id),
        ),
    );
    for (const { what } of this.#owed.filter(({ by }) => by < now))
      this.#fail('rule 4', `${what} was not notified`);
    if (openFaults > 0 || (!isUp && this.#awaitsAnswer())) return this.disturbed();
    const boots = ec2.boots.filter((at) => at > this.#disturbedAt - BOOT_MS).length;
    // While the zone is down, the boot that ends the outage may still lie ahead.
    const allowedMs = 10 * MINUTE + Math.min(boots + Number(!isUp), 12) * BOOT_MS;
    const tookMs = this.lastOutageAt - this.#disturbedAt;
    if (tookMs > allowedMs && (!isUp || hasRecovered))
      this.#fail(
        'rule 2',
        `the zone was down ${Math.round(tookMs / MINUTE)} minutes and ${boots} boots after the last fault`,
      );
  }

  /** Beyond the four rules: hours later nothing is left half done, and a release has survived the repairs. */
  atEnd() {
    const { ec2, story, simulator } = this.#days;
    if (
      this.#awaitsAnswer() ||
      this.#wasNotified(this.#days.now - HOUR, ({ text }) =>
        /asks.*(something else is wrong|may still be waiting for it)|^UpdateZone of zone03 asks/.test(text),
      )
    )
      return;
    for (const role of ['border', 'director', 'worker']) {
      const { length } = ec2.living(role).filter((one) => ec2.works(one));
      if (length < story.zone[`${role}s`]) this.#fail('the end', `only ${length} ${role}s work`);
    }
    const open = simulator.runs.find(
      ({ isOpen, info, memo }) =>
        isOpen && memo.explain && info.workflowType !== 'CheckDrift' && /watch-/.test(info.root?.workflowId),
    );
    if (open)
      this.#fail(
        'the end',
        `${open.info.workflowId} is still open: ${fromPayload(open.memo.explain).headline}`,
      );
  }
}
