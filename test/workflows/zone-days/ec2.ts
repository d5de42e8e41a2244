/**
 * A model of EC2 and of what runs on its instances. Its rules follow the EC2 User Guide: a stopped instance starts on other
 * hardware if there is capacity, which ends a retirement; status checks run each minute, and need minutes after a start.
 */
import { EC2Client } from '@aws-sdk/client-ec2';
import { MINUTE } from '../../../domain/durations.ts';
import { availabilityZoneIndex } from '../../../domain/zone/layout/machine-names.ts';
import { ZonewrightError } from '../../../domain/errors.ts';

const TIMES = {
  pending: MINUTE / 4,
  stopping: MINUTE,
  boot: 1.5 * MINUTE,
  firstCheck: 2.5 * MINUTE,
  failedCheck: 1.5 * MINUTE,
};

export const BAD_IMAGE = 'ami-0fedcba9876543210';

export class Ec2 {
  readonly instances = new Map();
  /** The number of shortages that are under way, and the availability zones that are down. */
  shortages = 0;
  readonly lostPlaces = [];
  /** The role whose machines do not come up on `BAD_IMAGE`. */
  badRole;
  /** When instances were launched or started. */
  readonly boots = [];
  readonly #days;

  constructor(days) {
    this.#days = days;
  }

  get #now() {
    return this.#days.now;
  }

  add(machine, id, { imageId, spot }, isNew) {
    const instance = {
      id,
      machine,
      role: machine.split('-')[0],
      place: availabilityZoneIndex(machine),
      imageId,
      isSpot: Boolean(spot),
    };
    this.instances.set(
      id,
      Object.assign(instance, {
        state: 'running',
        startedAt: -Infinity,
        faults: new Map(),
        hasJoined: !isNew,
      }),
    );
    if (isNew) this.#boot(instance);
    return instance;
  }

  living(role) {
    return [...this.instances.values()].filter(
      (one) => one.role === (role ?? one.role) && one.state !== 'terminated',
    );
  }

  #boot(instance) {
    Object.assign(instance, { state: 'pending', startedAt: this.#now });
    this.boots.push(this.#now);
    this.#days.after(TIMES.pending, () => instance.state === 'pending' && (instance.state = 'running'));
    for (const ms of [TIMES.boot, TIMES.firstCheck]) this.#days.after(ms);
  }

  requireCapacity(place) {
    if (this.shortages > 0 || this.lostPlaces.includes(place))
      throw new ZonewrightError('CloudRefused', 'InsufficientInstanceCapacity: Insufficient capacity.');
  }

  start(instance) {
    if (instance.state === 'running' || instance.state === 'pending') return;
    if (instance.state !== 'stopped')
      throw new ZonewrightError('CloudRefused', `IncorrectInstanceState: it is ${instance.state}`);
    this.requireCapacity(instance.place);
    delete instance.retiresAt;
    this.reboot(instance);
    this.#boot(instance);
  }

  reboot(instance) {
    instance.faults.delete('hangs');
    instance.faults.delete('has a stalled disk');
    instance.startedAt = this.#now;
    for (const ms of [TIMES.boot, TIMES.firstCheck]) this.#days.after(ms);
  }

  stop(instance) {
    if (!['running', 'pending'].includes(instance.state)) return;
    if (instance.isSpot) return this.terminate(instance);
    Object.assign(instance, { state: 'stopping', downAt: this.#now });
    this.#days.after(TIMES.stopping, () => instance.state === 'stopping' && (instance.state = 'stopped'));
  }

  terminate(instance) {
    Object.assign(instance, { state: 'terminated', downAt: this.#now });
  }

  /** @param kind `hangs`, `breaks`, `has a stalled disk`, `has a false alarm` or `is cut off` */
  afflict(instance, kind) {
    instance.faults.set(kind, this.#now);
    this.#days.after(TIMES.failedCheck);
  }

  /** True if it accepts connections. A machine with a stalled disk still does. */
  answers(instance) {
    const { state, startedAt, faults, imageId, role } = instance ?? {};
    if (
      state !== 'running' ||
      this.#now < startedAt + TIMES.boot ||
      (imageId === BAD_IMAGE && role === this.badRole)
    )
      return false;
    return !['hangs', 'breaks', 'is cut off'].some((kind) => faults.has(kind));
  }

  works(instance) {
    return this.answers(instance) && !instance.faults.has('has a stalled disk');
  }

  #statusOf({ id, faults, startedAt, retiresAt }) {
    const check = (...kinds) => {
      if (this.#now < startedAt + TIMES.firstCheck) return { Status: 'initializing' };
      return {
        Status: kinds.some((kind) => this.#now >= faults.get(kind) + TIMES.failedCheck) ? 'impaired' : 'ok',
      };
    };
    return {
      InstanceId: id,
      InstanceStatus: check('hangs', 'breaks'),
      SystemStatus: check('is cut off', 'has a false alarm'),
      AttachedEbsStatus: check('has a stalled disk'),
      Events: retiresAt
        ? [{ Code: 'instance-retirement', Description: 'degraded hardware', NotBefore: new Date(retiresAt) }]
        : [],
    };
  }

  /** A client for the real activities that read from EC2. */
  client() {
    const named = (ids) => ids.flatMap((id) => this.instances.get(id) ?? []);
    const answers = {
      DescribeInstanceStatusCommand: ({ InstanceIds }) => ({
        InstanceStatuses: named(InstanceIds).map((one) => this.#statusOf(one)),
      }),
      DescribeVolumesCommand: ({ Filters }) => ({
        Volumes: Filters[0].Values.map((VolumeId) => ({ VolumeId, State: 'available' })),
      }),
      DescribeSpotInstanceRequestsCommand: () => ({
        SpotInstanceRequests: this.living()
          .filter(({ noticeAt }) => noticeAt)
          .map(({ id, noticeAt }) => ({ InstanceId: id, Status: { UpdateTime: new Date(noticeAt) } })),
      }),
      DescribeInstancesCommand: ({ Filters }) => ({
        Reservations: named(Filters[0].Values).map(({ id, state, noticeAt }) => {
          const StateReason =
            noticeAt && state === 'terminated' ? { Code: 'Server.SpotInstanceTermination' } : undefined;
          return { Instances: [{ InstanceId: id, State: { Name: state }, StateReason }] };
        }),
      }),
    };
    client.send = async ({ constructor, input }) => answers[constructor.name](input);
    return client;
  }
}

/** The SDK's paginators accept only a real client. */
const client = new EC2Client({ region: 'us-east-1' });
