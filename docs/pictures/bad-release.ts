/**
 * Rolls out a bad release in a zone without machines, and draws two frames of the CLI's output, unedited, as
 * `bad-release.svg`: `node docs/pictures/bad-release.ts`.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { escapeXml, svgDocument, svgText, TEXT_COLOR } from '../../clients/pictures/svg.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { ServiceHarness } from '../../test/services/harness.ts';
import { HollowService } from '../../test/services/hollow-service.ts';
import { COLUMNS, followOnTerminal } from '../../test/services/terminal.ts';
import { until } from '../../test/waiting.ts';

const REQUESTS_PER_SECOND = 10;
const STRATEGY = { canary: { traffic_percent: [10], pause_seconds: 300 } };

const MARGIN = 16;
const LINE_HEIGHT = 18;
const WIDTH = COLUMNS * 8 + 3 * MARGIN;
const FONT = `font-family="Menlo, Consolas, 'DejaVu Sans Mono', monospace" font-size="13"`;
/** By ANSI code: dim, red, green and yellow. Any other code resets the colour. */
const COLORS: Readonly<Record<string, string>> = {
  2: '#9198a1',
  31: '#ff7b72',
  32: '#56d364',
  33: '#e3b341',
};

/** Returns the frames by their titles. */
async function record(lab: ServiceHarness<HollowZone>): Promise<Record<string, string>> {
  const web = new HollowService(lab, 'web', 4);
  await web.deploy('1');
  const load = web.load(REQUESTS_PER_SECOND);
  const { workflowId } = await web.roll('errors', { with: { strategy: STRATEGY }, onFailure: 'ask' });
  const terminal = followOnTerminal(lab.client, workflowId);
  const lastFrame = (pattern: RegExp) => terminal.frames().findLast((frame) => pattern.test(frame));
  try {
    await until('the roll to stop', 180, async () => lastFrame(/<retry\|/) !== undefined);
    const failing = lastFrame(/ new .*\d% +100\.0%[^]*<continue\|/);
    const stopped = lastFrame(/<retry\|/);
    assert.ok(failing && stopped, 'The roll stopped before the CLI drew its errors; run this again');
    return {
      '1. The canary passes its health check, but fails its requests': failing,
      '2. The roll has moved the traffic back, and asks what to do': stopped,
    };
  } finally {
    await Promise.all([load.stop(), terminal.close()]);
  }
}

function drawLine(line: string, y: number): string {
  const spans = `0m${line}`.split(`${String.fromCharCode(27)}[`).map((part) => {
    const [, code = '', text = ''] = /^(\d+)m(.*)/.exec(part) ?? [];
    return text && `<tspan fill="${COLORS[code] ?? '#e6edf3'}">${escapeXml(text)}</tspan>`;
  });
  return `<text x="${2 * MARGIN}" y="${y}" ${FONT} xml:space="preserve">${spans.join('')}</text>`;
}

function draw(frames: Record<string, string>): string {
  const shapes: string[] = [];
  let bottom = 0;
  for (const [title, frame] of Object.entries(frames)) {
    const lines = frame.split('\n');
    const top = bottom + 40;
    const height = (lines.length + 1) * LINE_HEIGHT;
    shapes.push(
      svgText(MARGIN, top - 10, 16, TEXT_COLOR, title),
      `<rect x="${MARGIN}" y="${top}" width="${WIDTH - 2 * MARGIN}" height="${height}" rx="8" fill="#0d1117"/>`,
      ...lines.map((line, at) => drawLine(line, top + 4 + (at + 1) * LINE_HEIGHT)),
    );
    bottom = top + height;
  }
  return svgDocument({ width: WIDTH, height: bottom + MARGIN }, Object.keys(frames).join('. '), shapes);
}

const lab = await ServiceHarness.open(await HollowZone.make());
try {
  writeFileSync(join(import.meta.dirname, 'bad-release.svg'), draw(await record(lab)));
} finally {
  await lab.close();
}
