/** SVG cards that are stacked vertically. Each has a title, a status, a subtitle and rows of chips (small labels). */
import { truncateToWidth, TEXT_COLOR, BACKGROUND_COLOR, MUTED_COLOR, svgText, textWidth } from './svg.ts';

export const STATUS_COLORS = {
  good: '#0f7b3f',
  doubtful: '#9a5b00',
  bad: '#b42318',
  quiet: MUTED_COLOR,
} as const;
export type StatusTone = keyof typeof STATUS_COLORS;

export interface CardBadge {
  readonly words: string;
  readonly tone?: StatusTone;
}

export interface Card {
  readonly title: string;
  readonly about: string;
  readonly is?: CardBadge;
  readonly chips: readonly CardBadge[];
}

export interface PositionedCard {
  readonly card: Card;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

const PADDING = 10;
const HEAD = 40;
/** Line height of the chips. */
const LINE = 23;
const GAP = 8;
/** The maximum number of chips (small labels) on a card. Any further ones are summarized as "N more". */
const MAX_CHIPS = 24;

interface PlacedChip extends CardBadge {
  readonly x: number;
  readonly y: number;
  readonly width: number;
}

/** Lays out chips left to right, wrapping at the given width. */
function flow(chips: readonly CardBadge[], available: number): PlacedChip[] {
  const left = chips.length - MAX_CHIPS;
  const shown = left > 0 ? [...chips.slice(0, MAX_CHIPS), { words: `${left} more` }] : chips;
  let x = 0;
  let y = 0;
  return shown.map((chip) => {
    const words = truncateToWidth(chip.words, 11, available - 14);
    const width = textWidth(words, 11) + 14;
    if (x > 0 && x + width > available) [x, y] = [0, y + LINE];
    const placed = { ...chip, words, x, y, width };
    x += width + 5;
    return placed;
  });
}

/** Stacks cards vertically. */
export function stackCards(cards: readonly Card[], x: number, top: number, width: number): PositionedCard[] {
  let y = top;
  return cards.map((card) => {
    const last = flow(card.chips, width - 2 * PADDING).at(-1);
    const height = HEAD + (last === undefined ? 4 : last.y + LINE + 6);
    const placed = { card, x, y, width, height };
    y += height + GAP;
    return placed;
  });
}

export function drawCard({ card, x, y, width, height }: PositionedCard): string {
  const { title, about, is, chips } = card;
  const available = width - 2 * PADDING;
  const state = is === undefined ? '' : truncateToWidth(is.words, 11, available / 2);
  const name = truncateToWidth(title, 13, available - textWidth(state, 11) - PADDING);
  return [
    `<rect x="${x}" y="${y}" width="${width}" height="${height}" rx="8" fill="${BACKGROUND_COLOR}" stroke="${TEXT_COLOR}" stroke-opacity=".25"/>`,
    svgText(x + PADDING, y + 18, 13, TEXT_COLOR, name, ' font-weight="bold"'),
    svgText(x + width - PADDING, y + 18, 11, STATUS_COLORS[is?.tone ?? 'quiet'], state, ' text-anchor="end"'),
    svgText(x + PADDING, y + 34, 11, MUTED_COLOR, truncateToWidth(about, 11, available)),
    ...flow(chips, available).map((chip) => drawChip(chip, x + PADDING, y + HEAD + 2)),
  ].join('\n');
}

const drawChip = ({ words, tone, x, y, width }: PlacedChip, left: number, top: number): string =>
  `<rect x="${left + x}" y="${top + y}" width="${width}" height="19" rx="9.5" fill="#eef2f6"/>` +
  svgText(
    left + x + width / 2,
    top + y + 13.5,
    11,
    tone ? STATUS_COLORS[tone] : TEXT_COLOR,
    words,
    ' text-anchor="middle"',
  );
