/**
 * Plays days of a zone in the simulator. Real: the workflow bundle with the watches, the operations and the lock manager, the
 * planners, the lock's activities, and the activities that read EC2. Modelled: EC2 and the machines. No user answers.
 */
import { mock } from 'node:test';
import { Context } from '@temporalio/activity';
import { TerminatedFailure } from '@temporalio/client';
import { asActivity } from '../../../activities/runtime/failures.ts';
import { DAY, HOUR, MINUTE } from '../../../domain/durations.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import { sha256Hex } from '../../../domain/hash.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { serializeZoneWatch, zoneWatchStoreKey } from '../../../domain/zone/automation/watch.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { Cloud } from '../decisions/cloud.ts';
import { servicesOf, withServices } from '../decisions/running-services.ts';
import { activityQueues } from '../decisions/scripted-worker.ts';
import { activeZone } from '../decisions/zones.ts';
import { Unanswered } from '../simulator/activity.ts';
import { fromFailure, fromPayload, toFailure, toPayload } from '../simulator/payloads.ts';
import { loadWorkflows } from '../simulator/sdk-internals.ts';
import { Simulator } from '../simulator/simulator.ts';
import { Cluster } from './cluster.ts';
import { BAD_IMAGE, Ec2 } from './ec2.ts';
import { Judge } from './judge.ts';
import { holdsLease, lockActivities, memoryStore } from './lock.ts';

const PLACE = { zone: 'zone03', environment: 'prod.example.com', bucket: 'store' };
const START = Date.parse('2027-01-04T09:00:00Z');

const localActivities = workflowWorkerActivities().activities;
const createWorkflow = await loadWorkflows((await workflowBundle()).codePath, Object.keys(localActivities));

const settingsOf = (
  { borders, directors, workers, hasEtcdVolume, pool, selfReplace },
  instanceType = 't3.small',
) => ({
  border: { ...zoneSpec().border, count: borders },
  director: {
    instanceType: 't3.small',
    count: directors,
    ...(hasEtcdVolume && { etcdVolume: { sizeGib: 20 } }),
  },
  workers: [
    {
      name: 'general',
      instanceType,
      count: workers,
      ...{ plain: {}, spot: { spot: true }, 'data volumes': { dataVolume: { sizeGib: 20 } } }[pool],
    },
  ],
  selfReplace,
});

/** Returns the broken rules, what has happened, and how each user's operation has ended. */
export async function play(story) {
  mock.timers.enable({ apis: ['Date'], now: START });
  try {
    const days = new Days(story);
    await days.run();
    return { problems: [...days.judge.problems], timeline: days.timeline, outcomes: days.outcomes, days };
  } finally {
    mock.timers.reset();
  }
}

class Days {
  readonly timeline = [];
  readonly outcomes = new Map();
  /** When each closed run has ended. */
  readonly ended = new Map();
  openFaults = 0;
  joinedByUsers = 0;
  isOver = false;
  #endsAt = START;
  #manifestText;
  readonly #approves = new Set();

  constructor(story) {
    this.story = story;
    this.world = withServices(activeZone(settingsOf(story.zone)), servicesOf({ web: 'web:1' }));
    this.world.stateOf = (id) =>
      ({ pending: 'running', stopping: 'stopped' })[this.ec2.instances.get(id)?.state] ??
      this.ec2.instances.get(id)?.state ??
      'terminated';
    this.ec2 = new Ec2(this);
    for (const { kind, owner, ref, plan } of this.world.things)
      if (kind === 'instance') this.ec2.add(owner.step.split('/')[1], ref.id, plan, false).hasNode = true;
    this.ec2.living('worker')[0].holdsData = story.zone.holdsData;
    const { most = 3 } = story.zone.selfReplace;
    this.watch = {
      ...PLACE,
      approvedBy: 'alice',
      afterMs: 5 * MINUTE,
      most,
      createdAt: this.world.manifest.createdAt,
    };
    const s3 = memoryStore((key) => this.#textOf(key));
    this.cluster = new Cluster(this, s3);
    this.judge = new Judge(this);
    let runs = 0;
    const newRunId = () => sha256Hex(`${story.seed} ${runs++}`).slice(0, 32);
    const activities = this.#activities(s3);
    this.simulator = new Simulator({
      createWorkflow,
      localActivities,
      taskQueues: activityQueues([PLACE.zone]),
      activities,
      newRunId,
    });
  }

  get now() {
    return this.simulator?.clock.now ?? START;
  }
  get isControlPlaneDown() {
    return this.now < this.simulator.clock.frozenUntil;
  }

  log(text) {
    this.timeline.push(
      `${((this.now - START) / MINUTE).toFixed(1).padStart(7)}  ${text.replaceAll(/\s+/g, ' ').slice(0, 260)}`,
    );
  }

  /** Changes the model later, and lets the long polls see that. */
  after(ms, change = () => {}) {
    const fire = () => (change(), this.simulator.wake());
    this.simulator.clock.after(Math.max(0, ms), fire, true);
  }

  #textOf(key) {
    if (key === zoneWatchStoreKey(PLACE.zone)) return serializeZoneWatch(this.watch);
    if (key !== manifestKey(PLACE.zone)) return undefined;
    if (this.#manifestText?.of !== this.world.manifest)
      this.#manifestText = { of: this.world.manifest, text: JSON.stringify(this.world.manifest) };
    return this.#manifestText.text;
  }

  #activities(s3) {
    const cloud = new Cloud(this.world, {});
    const modelled = this.cluster.activities();
    const plans = new Map();
    const perform = async (name, input) => {
      const {
        taskQueue,
        workflowExecution: { workflowId },
      } = Context.current().info;
      if (taskQueue === zoneQueue(PLACE.zone) && !this.cluster.hasBorderWorker)
        throw new Unanswered({ isStarted: false });
      if (taskQueue === zoneQueue(PLACE.zone) && name !== 'cluster.watch' && !this.cluster.hasApi)
        throw new ZonewrightError('CloudUnavailable', 'neither etcd nor an API server answers');
      if (input?.lease?.zone && !holdsLease(s3, input.lease))
        throw new ZonewrightError('Fenced', 'the lease has ended');
      // The world keeps one plan, and several operations run here.
      const hasPlan = /^(plan\.|update\.)/.test(name);
      const usual = () => cloud.perform(name, input);
      if (hasPlan) Object.assign(this.world, plans.get(workflowId) ?? { plan: '', plannedBy: '' });
      const result = await (modelled[name] ? modelled[name](input, usual) : usual());
      if (hasPlan) plans.set(workflowId, { plan: this.world.plan, plannedBy: this.world.plannedBy });
      if (
        input?.lease?.zone &&
        /^(instance|manifest\.(note|forget|proven|specify)|restored|machine-cert|etcd|discovery-m|node\.)/.test(
          name,
        )
      )
        this.simulator.wake();
      return result;
    };
    let last = Promise.resolve();
    const inTurn = (name) => (input) => {
      if (!/^(plan|update)\./.test(name)) return perform(name, input);
      const result = last.then(() => perform(name, input));
      last = result.catch(() => {});
      return result;
    };
    const all = {
      ...Object.fromEntries(
        [...Cloud.activities, ...Object.keys(modelled)].map((name) => [name, asActivity(name, inTurn(name))]),
      ),
      ...lockActivities(s3, () => this.simulator),
    };
    const atSimulatedTime = (activity) => (input) => (mock.timers.setTime(this.now), activity(input));
    return Object.fromEntries(
      Object.entries(all).map(([name, activity]) => [name, atSimulatedTime(activity)]),
    );
  }

  async run() {
    const { simulator, story } = this;
    const addRun = simulator.addRun.bind(simulator);
    simulator.addRun = (options) => this.#follow(addRun(options), options);
    const start = { workflowId: `watch-${PLACE.zone}`, taskQueue: TASK_QUEUES.workflows, args: [this.watch] };
    const over = Promise.withResolvers();
    // The simulator lets time pass for as long as this returns.
    simulator.start('ZoneWatch', start, () => (this.isOver ? new Promise(() => {}) : this.#approve()));
    if (story.zone.pool === 'spot')
      this.#start('SpotWatch', `spot-watch-${PLACE.zone}`, { zone: PLACE.zone });
    const at = (minute, act) => {
      this.#endsAt = Math.max(this.#endsAt, START + minute * MINUTE + 3 * HOUR);
      this.after(minute * MINUTE, act);
    };
    for (const [nth, { operation, faults }] of story.episodes.entries()) {
      at(operation.at, () => this.#operate(operation.kind, nth));
      for (const fault of faults) at(fault.at, () => this.#strike(fault));
    }
    const look = (minute) =>
      simulator.clock.after(
        START + minute * MINUTE - this.now,
        () => {
          this.judge.look();
          if (this.now < this.#endsAt) return void look(minute + 1);
          this.judge.atEnd();
          this.isOver = true;
          over.resolve();
        },
        true,
      );
    look(1);
    await simulator
      .unlessBroken(over.promise)
      .catch((error) => this.judge.problems.add(`the simulator: ${error.stack}`));
  }

  #follow(run, { input }) {
    const { workflowId, workflowType, continuedFromExecutionRunId, root } = run.info;
    if (/Watch|Keeper|Drift/.test(workflowType)) return run;
    if (continuedFromExecutionRunId === undefined) {
      const [{ restart, doubt, reason = '' }] = input.map(fromPayload);
      this.log(
        `${workflowId} begins${restart ? ' a restart' : ''}${doubt ? ' with a question' : ''}: ${reason}`,
      );
      if (root?.workflowId.startsWith('watch-')) this.judge.begins(workflowType, fromPayload(input[0]));
    }
    void run.outcome.promise.then(({ failure }) => {
      if (run.status === 'CONTINUED_AS_NEW') return;
      const outcome = failure ? `fails: ${fromFailure(failure).message}` : 'is done';
      this.ended.set(run, this.now);
      this.outcomes.set(workflowId, outcome);
      this.log(`${workflowId} ${outcome}`);
    });
    return run;
  }

  #start(workflowType, workflowId, input) {
    if (this.simulator.findRun(workflowId)?.isOpen) return;
    this.simulator.addRun({
      info: { workflowId, workflowType, taskQueue: TASK_QUEUES.workflows },
      input: [toPayload(input)],
    });
  }

  /** A user approves the plan of their own operation as they start it, and then leaves. */
  async #approve() {
    for (const workflowId of this.#approves) {
      const { isOpen, memo } = this.simulator.findRun(workflowId) ?? {};
      const { question } = isOpen && memo.explain ? fromPayload(memo.explain) : {};
      if (isOpen && (!question?.id.startsWith('approve-') || this.isControlPlaneDown)) continue;
      this.#approves.delete(workflowId);
      if (isOpen) await this.simulator.getHandle(workflowId).signal('approve', question.id);
    }
  }

  #operate(kind, nth, imageId = zoneFacts().imageId) {
    if (kind === undefined || this.isControlPlaneDown) return;
    const { zone } = this.story;
    const start = (type, id, input) => {
      this.#start(type, id, { ...PLACE, actor: 'alice', ...input });
      if (kind !== 'unapproved replacement') this.#approves.add(id);
    };
    const roll = (options, strategy) => {
      const spec = { ...servicesOf({ web: `web:${nth + 2}` }).web, ...strategy };
      start('RollingServiceUpdate', `roll-web-${nth}`, { service: 'web', spec, options });
    };
    this.log(`** alice starts an operation: ${kind}`);
    if (kind === 'soak') roll({ soakSeconds: 1_800 });
    else if (kind === 'canary') roll({}, { strategy: { canary: { instances: 1, pause_seconds: 3_600 } } });
    else if (kind === 'unapproved replacement') {
      const [{ machine, id }] = [...this.ec2.instances.values()]
        .filter(({ role }) => role === 'border')
        .toReversed();
      start('NodeReplace', `replace-zone03-${machine}`, { machine, instanceId: id });
    } else if (kind === 'asking join') {
      this.joinedByUsers += 1;
      this.ec2.shortages += 1;
      this.after(MINUTE / 2, () => (this.ec2.shortages -= 1));
      start('NodeJoin', 'join-zone03', { role: 'worker', machine: `worker-${9 + nth}` });
    } else {
      this.joinedByUsers += 1;
      this.cluster.isWorkloadBroken = kind === 'asking update';
      const type = kind === 'bad update' ? 't3.small' : ['t3.medium', 't3.large'][nth];
      start('UpdateZone', 'update-zone03', { spec: zoneSpec(settingsOf(zone, type)), imageId });
    }
  }

  /** Does what the button in the Temporal UI does, to a repair or to a user's change of machines. */
  #terminate(nth) {
    const open = this.simulator.runs.filter(
      ({ isOpen, info }) => isOpen && /^(NodeReplace|UpdateZone)$/.test(info.workflowType),
    );
    // To terminate a request for an approval would be an answer.
    const working = open.filter(
      ({ memo }) => !(memo.explain && fromPayload(memo.explain).question?.id.startsWith('approve-')),
    );
    const run = working[nth % working.length];
    run?.close('TERMINATED', 'workflowExecutionTerminated', {});
    run?.outcome.resolve({ failure: toFailure(new TerminatedFailure('terminated')) });
  }

  #strike(fault) {
    const { ec2 } = this;
    const { kind, lasts, role, nth = 0, place, leavesStopped, days } = fault;
    const machines = ec2.living(role).filter(({ hasJoined }) => hasJoined);
    const one = fault.machine
      ? ec2.living().find(({ machine }) => machine === fault.machine)
      : machines[nth % machines.length];
    const lasting = (end, isFault = true) => {
      if (lasts === Infinity) return;
      this.openFaults += Number(isFault);
      this.#endsAt = Math.max(this.#endsAt, this.now + lasts * MINUTE + 3 * HOUR);
      this.after(lasts * MINUTE, () => {
        this.log(`** over: ${kind}`);
        this.openFaults -= Number(isFault);
        if (isFault) this.judge.disturbed();
        end();
      });
    };
    const wide = {
      'no capacity': () => ((ec2.shortages += 1), lasting(() => (ec2.shortages -= 1))),
      'a lost availability zone': () => {
        const lost = ec2.living().filter((other) => other.place === place);
        ec2.lostPlaces.push(place);
        for (const other of lost) ec2.afflict(other, 'is cut off');
        lasting(() => {
          ec2.lostPlaces.splice(ec2.lostPlaces.indexOf(place), 1);
          for (const other of lost) {
            other.faults.delete('is cut off');
            if (leavesStopped) ec2.stop(other);
          }
        });
      },
      'the control plane is down': () => {
        const { clock } = this.simulator;
        clock.frozenUntil = Math.max(clock.frozenUntil, this.now + lasts * MINUTE);
        lasting(() => {});
      },
      'a user terminates an operation': () => this.#terminate(nth),
      'a bad image': () => ((ec2.badRole ??= role), this.#operate('bad update', 0, BAD_IMAGE)),
    };
    this.judge.disturbed();
    if (kind in wide)
      return (
        this.log(
          `** ${kind} (${kind === 'a bad image' ? (ec2.badRole ?? role) : `${lasts ?? 0} minutes, place ${place ?? 0}`})`,
        ),
        wide[kind]()
      );
    if (one === undefined) return;
    this.log(`** ${one.machine} ${kind}`);
    if (kind === 'is stopped') ec2.stop(one);
    else if (kind === 'is lost') ec2.terminate(one);
    else if (kind === 'is reclaimed') {
      one.noticeAt = this.now;
      this.after(2 * MINUTE, () => (this.judge.disturbed(), ec2.terminate(one)));
    } else if (kind === 'is to be retired') {
      one.retiresAt ??= this.now + days * DAY;
      this.#endsAt = Math.max(this.#endsAt, one.retiresAt + 3 * HOUR);
      this.after(
        one.retiresAt - this.now,
        () =>
          one.retiresAt &&
          one.state === 'running' &&
          (this.log(`** EC2 retires ${one.machine}`), this.judge.disturbed(), ec2.stop(one)),
      );
    } else {
      ec2.afflict(one, kind);
      // A machine that a restart cures, or that can be replaced, must not be waited for.
      if (kind !== 'breaks') lasting(() => one.faults.delete(kind), false);
    }
  }
}
