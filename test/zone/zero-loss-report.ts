/** Writes the zero-loss test's report: a table and a picture of the requests and registered instances of each roll. */
import { writeFileSync } from 'node:fs';
import {
  truncateToWidth,
  TEXT_COLOR,
  MUTED_COLOR,
  svgDocument,
  svgText,
} from '../../clients/pictures/svg.ts';
import { artifactPath } from '../runner/artifacts.ts';
import { seed } from '../sampling.ts';
import { RATE, type Recorded } from './recording.ts';

export interface Row extends Recorded {
  readonly name: string;
}

const PICTURE = 'zero-loss.svg';
const HEAD = `# Requests during a roll

A service of five instances was rolled under ${2 * RATE} requests a second, half of them over keep-alive connections.
No request was retried. Seed: ${seed}.

![Registered instances and requests during each roll](${PICTURE})

| during the roll    | seconds | requests | failed | median ms | 99 % ms | slowest ms |
| ------------------ | ------- | -------- | ------ | --------- | ------- | ---------- |
`;
const MARGIN = 20;
const TOP = 84;
const STRIP = 44;
const GAP = 14;
/** Widths of the label column and of the time axis to its right. */
const LABEL_WIDTH = 380;
const AXIS_WIDTH = 620;
const LEFT = MARGIN + LABEL_WIDTH;
const WIDTH = LEFT + AXIS_WIDTH + MARGIN;
const ANSWERED = '#c7d2de';
const REGISTERED = '#3b7ddd';
const LOST = '#c9372c';

/** Summarizes a recording in one line. */
export const figuresOf = ({ report: { sent, failed, seconds, latency } }: Recorded): string =>
  `${sent} requests in ${Math.round(seconds)} s, ${failed} failed, slowest ${latency.max} ms`;

/** Writes the page, and its picture beside it. */
export function writeReport(rows: readonly Row[]): void {
  const table = rows.map(({ name, report: { sent, failed, seconds, latency } }) => {
    const cells = [name, Math.round(seconds), sent, failed, latency.p50, latency.p99, latency.max];
    return `| ${cells.join(' | ')} |`;
  });
  writeFileSync(artifactPath('zero-loss.md'), `${HEAD}${table.join('\n')}\n`);
  writeFileSync(artifactPath(PICTURE), drawRows(rows));
}

/** Draws one strip per roll, all on the same time scale. */
function drawRows(rows: readonly Row[]): string {
  const longest = Math.max(...rows.map(({ report }) => report.seconds * 1_000));
  const most = Math.max(...rows.flatMap(({ samples }) => samples.map(({ announced }) => announced)));
  const height = TOP + rows.length * (STRIP + GAP) + MARGIN;
  const at = (ms: number): number => Math.round(LEFT + (AXIS_WIDTH * ms) / longest);
  return svgDocument({ width: WIDTH, height }, 'Registered instances and requests during each roll', [
    svgText(MARGIN, 34, 16, TEXT_COLOR, 'Rolls with injected faults', ' font-weight="bold"'),
    svgText(MARGIN, 58, 12, REGISTERED, `registered instances, ${most} at most`),
    svgText(LEFT, 58, 12, MUTED_COLOR, `answered requests in grey, over ${Math.round(longest / 1_000)} s`),
    svgText(LEFT + AXIS_WIDTH, 58, 12, LOST, 'injected fault; failed requests', ' text-anchor="end"'),
    ...rows.map((row, place) => drawRow(row, TOP + place * (STRIP + GAP), at, most)),
  ]);
}

function drawRow(row: Row, top: number, at: (ms: number) => number, most: number): string {
  const { name, samples, marks, report } = row;
  const bottom = top + STRIP;
  const each = samples.slice(1).map(({ atMs, succeeded }, n) => {
    const before = samples[n];
    const seconds = (atMs - (before?.atMs ?? 0)) / 1_000;
    return { atMs, rate: (succeeded - (before?.succeeded ?? 0)) / seconds };
  });
  const fastest = Math.max(...each.map(({ rate }) => rate));
  const answered = each.map(
    ({ atMs, rate }) => `L${at(atMs)} ${Math.round(bottom - (STRIP * rate) / fastest)}`,
  );
  const steps = samples.map(
    ({ atMs, announced }) => `H${at(atMs)}V${Math.round(bottom - (STRIP * announced) / most)}`,
  );
  const first = Math.round(bottom - (STRIP * (samples[0]?.announced ?? 0)) / most);
  const end = at(samples.at(-1)?.atMs ?? 0);
  return [
    svgText(MARGIN, top + 18, 12, TEXT_COLOR, truncateToWidth(name, 12, LABEL_WIDTH - 12)),
    svgText(MARGIN, top + 36, 11, MUTED_COLOR, truncateToWidth(figuresOf(row), 11, LABEL_WIDTH - 12)),
    `<path d="M${LEFT} ${bottom}${answered.join('')}L${end} ${bottom}z" fill="${ANSWERED}"/>`,
    `<path d="M${LEFT} ${first}${steps.join('')}" fill="none" stroke="${REGISTERED}" stroke-width="2"/>`,
    ...marks.map(
      (ms) => `<path d="M${at(ms)} ${top - 4}V${bottom}" stroke="${LOST}" stroke-dasharray="4 3"/>`,
    ),
    ...report.failures.map(
      ({ atMs }) => `<path d="M${at(atMs)} ${bottom - 8}V${bottom}" stroke="${LOST}" stroke-width="2"/>`,
    ),
  ].join('\n');
}
