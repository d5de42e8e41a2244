import type { Responses } from './response-types.ts';

const nothing = (): undefined => undefined;

/** After the first node, a roll of more than ten takes the largest batches. */
const batchOf = ({ pending, rolled }) =>
  pending.slice(0, rolled > 0 && pending.length + rolled > 10 ? 10 : 1);

export const nodeRollResponses = {
  'roll.begin': nothing,
  'roll.next': (_input, { roll }) => ({
    nodes: batchOf(roll).map((name) => ({ name, stage: 'chosen' })),
    isBegun: false,
    expect: 'reboot',
    rolled: roll.rolled,
  }),
  'roll.nodeReady': nothing,
  'roll.probe': nothing,
  'roll.healthy': nothing,
  'roll.passOver': nothing,
  'roll.take': nothing,
  'roll.before': nothing,
  'roll.cordon': () => ({
    uid: 'uid',
    ready: true,
    restarts: ['shop/cart'],
    mayStop: [],
    losses: [],
    newestPodMs: 0,
  }),
  'roll.act': () => ({ state: 'succeeded' }),
  'roll.again': () => true,
  'roll.returned': nothing,
  'roll.uncordon': ({ node }, world) => {
    const pending = world.roll.pending.filter((one) => one !== node);
    world.roll = {
      ...world.roll,
      pending,
      rolled: world.roll.rolled + world.roll.pending.length - pending.length,
    };
  },
  'roll.leaveOut': ({ node, as }, world) => {
    const { pending, skipped } = world.roll;
    world.roll = {
      ...world.roll,
      pending: pending.filter((one) => one !== node),
      skipped: as === 'skipped' ? [...skipped, node] : skipped,
    };
  },
  'roll.finishBatch': nothing,
  'roll.release': ({ question }) => ({
    cordoned: [],
    endsWithSkips: false,
    isUnfinished: question !== undefined,
  }),
  'roll.result': (_input, { roll: { rolled, skipped } }) => ({
    rolled,
    skipped,
    gone: [],
    unchecked: [],
    onOneNode: [],
  }),
} satisfies Partial<Responses>;
