/** The report of the zero-loss test, as a table and a picture: what clients and routers saw of each roll. */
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

![Announced instances and requests during each roll](${PICTURE})

| while it is rolled | seconds | requests | failed | median ms | 99 % ms | slowest ms |
| ------------------ | ------- | -------- | ------ | --------- | ------- | ---------- |
`;
const [MARGIN, TOP, STRIP, GAP] = [20, 84, 44, 14];
/** Words, and right of them the time. */
const [WORDS, TIME] = [380, 620];
const LEFT = MARGIN + WORDS;
const WIDTH = LEFT + TIME + MARGIN;
const [ANSWERED, ANNOUNCED, LOST] = ['#c7d2de', '#3b7ddd', '#c9372c'];

/** In words. */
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

/** A strip for each roll, all with one scale of time. */
export function drawRows(rows: readonly Row[]): string {
  const longest = Math.max(...rows.map(({ report }) => report.seconds * 1_000));
  const most = Math.max(...rows.flatMap(({ samples }) => samples.map(({ announced }) => announced)));
  const height = TOP + rows.length * (STRIP + GAP) + MARGIN;
  const at = (ms: number): number => Math.round(LEFT + (TIME * ms) / longest);
  return svgDocument({ width: WIDTH, height }, 'Announced instances and requests during each roll', [
    svgText(MARGIN, 34, 16, TEXT_COLOR, 'Rolls while something dies', ' font-weight="bold"'),
    svgText(MARGIN, 58, 12, ANNOUNCED, `announced instances, ${most} at most`),
    svgText(LEFT, 58, 12, MUTED_COLOR, `answered requests in grey, over ${Math.round(longest / 1_000)} s`),
    svgText(LEFT + TIME, 58, 12, LOST, 'something dies; failed requests', ' text-anchor="end"'),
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
    svgText(MARGIN, top + 18, 12, TEXT_COLOR, truncateToWidth(name, 12, WORDS - 12)),
    svgText(MARGIN, top + 36, 11, MUTED_COLOR, truncateToWidth(figuresOf(row), 11, WORDS - 12)),
    `<path d="M${LEFT} ${bottom}${answered.join('')}L${end} ${bottom}z" fill="${ANSWERED}"/>`,
    `<path d="M${LEFT} ${first}${steps.join('')}" fill="none" stroke="${ANNOUNCED}" stroke-width="2"/>`,
    ...marks.map(
      (ms) => `<path d="M${at(ms)} ${top - 4}V${bottom}" stroke="${LOST}" stroke-dasharray="4 3"/>`,
    ),
    ...report.failures.map(
      ({ atMs }) => `<path d="M${at(atMs)} ${bottom - 8}V${bottom}" stroke="${LOST}" stroke-width="2"/>`,
    ),
  ].join('\n');
}
