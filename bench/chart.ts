/** Draws the chart of `docs/reference/benchmarks.md`: the time and the failed requests of each rollout tool. */
import { TEXT_COLOR, MUTED_COLOR, svgDocument, svgText } from '../clients/pictures/svg.ts';
import { formatValue } from './measurement.ts';
import type { Entry, Figure } from './results.ts';
import { ROLLOUT_TOOLS } from './sections.ts';

const WIDTH = 800;
const TOP = 52;
const ROW_HEIGHT = 26;
const GROUP_GAP = 14;
const LONGEST_BAR = 200;
const SIZES = [5, 20];
const PANELS = [
  { title: 'Time', x: 240, measurement: 'time' },
  { title: 'Failed requests', x: 540, measurement: 'failed' },
] as const;

/** @param entry the figures of the `hollow-roll` benchmark */
export function drawChart({ figures }: Entry): string {
  const groupHeight = ROLLOUT_TOOLS.length * ROW_HEIGHT + GROUP_GAP;
  const rows = SIZES.flatMap((size, group) =>
    ROLLOUT_TOOLS.map((tool, index) => ({
      size,
      tool,
      isOurs: index === 0,
      y: TOP + group * groupHeight + index * ROW_HEIGHT,
    })),
  );
  const labels = rows.flatMap(({ size, tool, isOurs, y }) => [
    ...(isOurs ? [svgText(20, y + 14, 13, MUTED_COLOR, `${size} instances`)] : []),
    svgText(228, y + 14, 13, TEXT_COLOR, tool.label, ' text-anchor="end"'),
  ]);
  const panels = PANELS.flatMap(({ title, x, measurement }) => {
    const values = rows.map(({ size, tool }) => figures[`n = ${size}/${tool[measurement]}`]);
    const largest = Math.max(1, ...values.map((figure) => figure?.median ?? 0));
    return [
      svgText(x, 34, 14, TEXT_COLOR, title, ' font-weight="bold"'),
      ...rows.map(({ y, isOurs }, at) => bar(x, y, values[at], largest, isOurs ? '#2563eb' : '#9aa5b1')),
    ];
  });
  const height = TOP + SIZES.length * groupHeight;
  return svgDocument({ width: WIDTH, height }, 'Time and failed requests of rollouts', [
    ...labels,
    ...panels,
  ]);
}

function bar(x: number, y: number, figure: Figure | undefined, largest: number, color: string): string {
  if (figure === undefined) return svgText(x, y + 14, 13, MUTED_COLOR, 'not measured');
  const width = Math.max(1, Math.round((figure.median / largest) * LONGEST_BAR));
  return (
    `<rect x="${x}" y="${y}" width="${width}" height="18" fill="${color}"/>` +
    svgText(x + width + 6, y + 14, 13, TEXT_COLOR, formatValue(figure.median, figure.unit))
  );
}
