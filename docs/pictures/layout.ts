/** Where rooms stand in the picture of the architecture: whoever imports another stands higher. */
import type { Room } from './imports.ts';
import { ranks } from './rooms.ts';

export const WIDTH = 1080;
const MARGIN = 20;
const GAP = 46;
const PADDING = 14;
/** From one line of folders to the next. */
const LINE = 28;

interface Place {
  /** From 0 to 100, left to right. */
  readonly from: number;
  readonly to: number;
  readonly tint: string;
  readonly what: string;
}

const FLOORS: readonly Readonly<Partial<Record<Room, Place>>>[] = [
  {
    clients: {
      from: 0,
      to: 77,
      tint: '#dbeafe',
      what: 'How people ask: requests, and the command line, Slack and schedules that render them.',
    },
  },
  {
    workflows: {
      from: 25,
      to: 52,
      tint: '#ede9fe',
      what: 'Decide and remember. Deterministic: no clock, no network.',
    },
    workers: {
      from: 55,
      to: 71,
      tint: '#f1f5f9',
      what: 'The processes that run workflows and activities.',
    },
  },
  {
    activities: {
      from: 25,
      to: 58,
      tint: '#dcfce7',
      what: 'Look at clouds and clusters, and change them. Plans are made here, too.',
    },
    connections: { from: 66, to: 77, tint: '#dbeafe', what: 'How to reach a server.' },
  },
  {
    sandbox: {
      from: 0,
      to: 18,
      tint: '#f1f5f9',
      what: 'A small data centre on one computer.',
    },
    machine: { from: 20, to: 58, tint: '#dcfce7', what: 'The text that machines are made of.' },
    agents: { from: 61, to: 100, tint: '#dcfce7', what: 'Programs on the machines of a zone.' },
  },
  {
    toolchain: {
      from: 0,
      to: 77,
      tint: '#f1f5f9',
      what: 'Finds, downloads or builds the programs that the sandbox, images and tests need.',
    },
  },
  {
    domain: {
      from: 0,
      to: 100,
      tint: '#fef3c7',
      what: 'What all of them know without asking anyone: schemas, names, rules, plans. Everybody imports it; it imports nobody.',
    },
  },
];

interface Chip {
  readonly name: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
}

export interface Box {
  readonly room: Room;
  readonly tint: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  /** What the room is for, in lines that fit. */
  readonly lines: readonly string[];
  /** Folders; those after a step are known to those before it. */
  readonly chips: readonly Chip[];
  readonly steps: readonly Pick<Chip, 'x' | 'y'>[];
}

/** Every room with its place, and how high the picture is. */
export function layOut(): { readonly boxes: readonly Box[]; readonly height: number } {
  let y = MARGIN;
  const boxes = FLOORS.flatMap((floor) => {
    const content = Object.entries(floor).map(([room, place]) => boxOf(room as Room, place, y));
    const height = Math.max(...content.map((box) => box.height));
    // Nothing is drawn between the last two floors.
    y += height + (floor === FLOORS.at(-2) ? MARGIN : GAP);
    return content.map((box) => ({ ...box, height }));
  });
  return { boxes, height: y - GAP + MARGIN };
}

function boxOf(room: Room, { from, to, tint, what }: Place, y: number): Box {
  const unit = (WIDTH - 2 * MARGIN) / 100;
  const [x, width] = [Math.round(MARGIN + from * unit), Math.round((to - from) * unit)];
  const lines = wrap(what, (width - 2 * PADDING) / 6.1);
  const { chips, steps, bottom } = flow(
    ranks(room),
    x + PADDING,
    y + 38 + lines.length * 16,
    width - 2 * PADDING,
  );
  return { room, tint, x, y, width, height: bottom - y + 10, lines, chips, steps };
}

const wrap = (words: string, most: number): readonly string[] =>
  words.split(' ').reduce<string[]>((lines, word) => {
    const longer = `${lines.at(-1) ?? ''} ${word}`.trim();
    return longer.length <= most ? [...lines.slice(0, -1), longer] : [...lines, word];
  }, []);

/** Sets folders as a text is set, with a step after each rank. */
function flow(ranked: readonly (readonly string[])[], left: number, top: number, room: number) {
  const chips: Chip[] = [];
  const steps: Pick<Chip, 'x' | 'y'>[] = [];
  let [x, y] = [left, top];
  for (const [rank, names] of ranked.entries()) {
    for (const name of names) {
      const width = Math.round(name.length * 6.6 + 18);
      if (x + width > left + room) [x, y] = [left, y + LINE];
      chips.push({ name, x, y, width });
      x += width + 5;
    }
    if (rank === ranked.length - 1) continue;
    steps.push({ x: x + 2, y });
    x += 10;
  }
  return { chips, steps, bottom: chips.length > 0 ? y + LINE : y };
}
