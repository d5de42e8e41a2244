/** What the zone's machines do for the activities, by the model of EC2. Everything else is the decision tables' world. */
import { Context } from '@temporalio/activity';
import { machineQueries } from '../../../activities/machine/machine-queries.ts';
import { spotQueries } from '../../../activities/machine/spot-queries.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import { availabilityZoneIndex } from '../../../domain/zone/layout/machine-names.ts';
import { componentHealthFromProblems, zoneHealthFingerprint } from '../../../domain/zone/state/health.ts';
import { machineStatesHash } from '../../../domain/zone/state/witnesses.ts';
import { Unanswered } from '../simulator/activity.ts';

const machineOf = ({ owner }) => owner.step.split('/')[1];

export class Cluster {
  /** The instances that service discovery has as borders, and the names of etcd's voters. */
  readonly registered = new Set();
  members = new Set();
  isWorkloadBroken = false;
  readonly #days;
  readonly #ec2;
  readonly #real;
  readonly #since = new Map();

  constructor(days, s3) {
    const ec2 = (this.#ec2 = days.ec2).client();
    this.#days = days;
    this.#real = {
      ...machineQueries({ s3, ec2 }, { pollMs: 1 }),
      ...spotQueries({ s3, ec2 }, { pollMs: 1, bucket: 'store' }),
    };
    for (const { id } of days.ec2.living('border')) this.registered.add(id);
    for (const { machine } of days.ec2.living('director')) this.members.add(machine);
  }

  #working(role) {
    return this.#ec2.living(role).filter((one) => this.#ec2.works(one));
  }
  /** The Temporal worker of a border with a stalled disk has its files in memory. */
  get hasBorderWorker() {
    return this.#ec2.living('border').some((one) => this.#ec2.answers(one) && one.hasJoined);
  }
  get hasApi() {
    return this.#voters().length > this.members.size / 2;
  }
  get serves() {
    return (
      this.#working('border').some(({ id }) => this.registered.has(id)) &&
      this.#working('worker').some(({ hasJoined }) => hasJoined)
    );
  }
  #voters() {
    return this.#working('director').filter(
      ({ machine, hasJoined }) => hasJoined && this.members.has(machine),
    );
  }

  #health(directors) {
    const ec2 = this.#ec2;
    const nodes = [...ec2.instances.values()].filter(({ role, hasNode }) => role === 'worker' && hasNode);
    const mute = (all) => all.filter((one) => !ec2.answers(one)).map(({ id }) => id);
    const unready = (all, isUp = true) =>
      all.filter((one) => !isUp || !ec2.works(one)).map(({ machine }) => `${machine}: no answer`);
    const { hasApi } = this;
    const listed = directors.map(({ instanceId }) => ec2.instances.get(instanceId));
    const routers = hasApi ? [...this.registered].filter((id) => !ec2.works(ec2.instances.get(id))) : [];
    return {
      layers: [
        componentHealthFromProblems('API server', unready(listed, hasApi)),
        componentHealthFromProblems('kubelets', hasApi ? unready(nodes) : undefined),
        componentHealthFromProblems(
          'routers',
          routers.map((id) => `routing: "${String(id)}" is not reporting`),
        ),
      ],
      silent: {
        Kubernetes: hasApi ? mute(nodes) : [],
        border: mute(hasApi ? [...listed, ...nodes] : listed),
        discovery: routers,
      },
    };
  }

  /** Returns what is left of a long poll's time. */
  #left(limitMs) {
    const { activityId, attempt, workflowExecution } = Context.current().info;
    const key = `${workflowExecution.runId} ${activityId} ${attempt}`;
    if (!this.#since.has(key)) this.#since.set(key, this.#days.now);
    return this.#since.get(key) + limitMs - this.#days.now;
  }

  /** Each entry replaces the default response, which it can call as `usual`. */
  activities() {
    const days = this.#days;
    const ec2 = this.#ec2;
    const real = this.#real;
    const instance = ({ instanceId }) => ec2.instances.get(instanceId);
    const newest = (machine) => [...ec2.instances.values()].findLast((one) => one.machine === machine);
    const until = (holds, what) => {
      if (!holds) throw new NotYet(`waiting for ${what}`, 15_000);
    };
    const requireQuorumWithout = (name, isRemoved) => {
      const rest = this.#voters().filter(({ machine }) => !name.startsWith(machine)).length;
      if (this.members.size > 1 && rest <= (this.members.size - Number(isRemoved)) / 2)
        throw new ZonewrightError('GateFailed', 'etcd would lose its quorum');
    };
    const evicting = (input, usual) => (days.judge.evicts(instance(input.plan ?? input)), usual());
    return {
      'machines.watch': async (input) => {
        if (days.isOver) return { active: false, machines: 0, off: [] };
        const seen = await real['machines.watch']({ ...input, limitMs: 0 });
        const isNews = machineStatesHash(seen) !== input.knownHash;
        if (isNews || this.#left(input.limitMs) <= 0) return seen;
        throw new Unanswered({ ms: this.#left(input.limitMs) });
      },
      'spot.look': real['spot.look'],
      'spot.watch': async (input) => {
        const seen = await real['spot.watch']({ ...input, limitMs: 0 });
        if (seen.found.length > 0 || this.#left(input.limitMs) <= 0) return seen;
        throw new Unanswered({ ms: this.#left(input.limitMs) });
      },
      'cluster.watch': ({ directors, known, limitMs }) => {
        const health = this.#health(directors);
        if (zoneHealthFingerprint(health) !== known || this.#left(limitMs) <= 0) return health;
        throw new Unanswered({ ms: this.#left(limitMs) });
      },
      'instance.create': async (input, usual) => {
        ec2.requireCapacity(availabilityZoneIndex(machineOf(input)));
        const ref = await usual();
        if (!ec2.instances.has(ref.id))
          days.judge.launches(ec2.add(machineOf(input), ref.id, input.plan, true));
        return ref;
      },
      'instance.delete': async (input, usual) => {
        await usual();
        const gone = [...ec2.instances.values()].filter(
          ({ id, isDeleted }) => !isDeleted && !days.world.things.some(({ ref }) => ref.id === id),
        );
        for (const one of gone) {
          days.judge.deletes(one);
          ec2.terminate(Object.assign(one, { isDeleted: true }));
        }
      },
      'instance.terminate': (input) => (days.judge.deletes(instance(input)), ec2.terminate(instance(input))),
      'instance.switch-off': (input) => (days.judge.stops(instance(input)), ec2.stop(instance(input))),
      'instance.switch-on': (input) => (ec2.start(instance(input)), days.judge.starts(instance(input))),
      'instance-halt.create': (input, usual) => (ec2.stop(instance(input.plan)), usual()),
      'instances.reboot': ({ instanceIds }) =>
        instanceIds
          .map((id) => ec2.instances.get(id))
          .filter(({ state }) => state === 'running')
          .forEach((one) => {
            days.judge.stops(one);
            ec2.reboot(one);
            ec2.boots.push(days.now);
          }),
      'instance.state': (input) => {
        const { state } = instance(input);
        if (state === 'terminated' && input.until !== state)
          throw new ZonewrightError('MachineFailed', 'it is terminated');
        until(state === input.until, `the instance, which is ${state}`);
        return { state };
      },
      'instance.look': (input) => ({ state: instance(input)?.state ?? 'terminated' }),
      'machine.report': (input) => ({ isReady: ec2.works(instance(input)) }),
      'machine-certificates.create': (input, usual) => {
        const one = newest(machineOf(input));
        until(ec2.works(one), 'the machine to ask for certificates');
        if (one.role !== 'worker') one.hasJoined = true;
        // The director of a restore is a new etcd.
        if (one.role === 'director' && Context.current().info.workflowType === 'EtcdRestore' && !this.hasApi)
          this.members = new Set([one.machine]);
        return usual();
      },
      'node.create': (input, usual) => (
        until(ec2.works(instance(input.plan)), 'the node'),
        (instance(input.plan).hasNode = true),
        usual()
      ),
      'node.delete': (input, usual) => (
        instance(input.plan) && (instance(input.plan).hasNode = false),
        usual()
      ),
      'node-admission.create': (input, usual) => ((newest(machineOf(input)).hasJoined = true), usual()),
      'node.ready': (input, usual) => (until(ec2.works(instance(input)), 'the node'), usual()),
      'node.look': async (input, usual) => ({
        ...(await usual()),
        ...(instance(input)?.holdsData && {
          data: [{ what: 'host path /srv/registry of default/registry-0' }],
        }),
      }),
      'node.drain': evicting,
      'node-out-of-service.create': evicting,
      'apiserver.ready': (input, usual) => {
        const addressOf = ({ id }) => days.world.things.find(({ ref }) => ref.id === id)?.ref.privateIp;
        until(
          !input.address || this.#working('director').some((one) => addressOf(one) === input.address),
          'the API server',
        );
        return usual();
      },
      'etcd-voter.create': (input, usual) => (
        until(ec2.works(newest(machineOf(input))), 'the learner'),
        this.members.add(machineOf(input)),
        usual()
      ),
      'etcd-voter.delete': (input, usual) => (this.members.delete(machineOf(input)), usual()),
      'etcd.remove': ({ name }) => void this.members.delete(/director-\d+/.exec(name)[0]),
      'etcd.spares': ({ name }) => requireQuorumWithout(name, false),
      'etcd.releases': ({ name }) => requireQuorumWithout(name, true),
      'discovery-member.create': (input, usual) => (
        input.plan.machine.startsWith('border-') && this.registered.add(input.plan.instanceId),
        usual()
      ),
      'discovery-member.delete': (input, usual) => (this.registered.delete(input.plan.instanceId), usual()),
      'restored.add': ({ kind, plans }) =>
        void (
          kind === 'discovery-member' &&
          plans
            .filter(({ machine }) => machine.startsWith('border-'))
            .forEach(({ instanceId }) => this.registered.add(instanceId))
        ),
      'restored.forget': ({ kind, plans }) =>
        void (
          kind === 'discovery-member' && plans.forEach(({ instanceId }) => this.registered.delete(instanceId))
        ),
      'workloads.healthy': () => until(!this.isWorkloadBroken, 'Deployment shop/cart'),
      'service.watch': ({ seconds = Infinity }) => {
        const key = `${Context.current().info.workflowExecution.runId} ${Context.current().info.activityId}`;
        this.#since.set(key, Math.max(this.#since.get(key) ?? days.now, days.judge.lastOutageAt));
        if (!this.serves || days.now < this.#since.get(key) + seconds * 1_000)
          throw new NotYet('soaking', MINUTE);
      },
    };
  }
}
