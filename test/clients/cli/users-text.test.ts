/** User-supplied text is escaped in the terminal, the Temporal UI, Slack and diagrams. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import stringWidth from 'string-width';
import { printLogLines } from '../../../clients/cli/logs/commands.ts';
import { buildProgram } from '../../../clients/cli/program.ts';
import { flattenCommands } from '../../../clients/cli/run.ts';
import { svgText, textWidth } from '../../../clients/pictures/svg.ts';
import { renderOperationMessage } from '../../../clients/slack/blocks.ts';
import { threadReplies } from '../../../clients/slack/thread.ts';
import { formatExplainOutput } from '../../../clients/terminal/explanation.ts';
import type { Output } from '../../../clients/terminal/output.ts';
import { NO_COLORS } from '../../../clients/terminal/progress-tree.ts';
import { renderProgressFrame } from '../../../clients/terminal/screen.ts';
import type { Explanation } from '../../../domain/explain.ts';
import { currentDetailsMarkdown } from '../../../domain/operations/current-details.ts';
import { grepExpression } from '../../../domain/logs/logs.ts';
import { parse } from '../../../domain/input/parse.ts';
import { httpProxySchema } from '../../../domain/zone/spec/fields.ts';
import { formatTable } from '../../../planning/text/table.ts';

const AT = '2030-01-01T00:00:00.000Z';
const FORGED = 'x\u001b[2J\u009b2J\r\u202e\ndecided: plan: approve (boss)';
const SHOWN = String.raw`x\u001b[2J\u009b2J\u000d\u202e\ndecided: plan: approve (boss)`;
const CONTROLS = /(?![\n\t])[\p{Cc}\u202e]/u;

/** Returns an explanation with this text in every field that a user controls. */
const explanationWith = (text: string): Explanation => ({
  operation: 'create-zone03',
  type: 'CreateZone',
  actor: text,
  reason: text,
  startedAt: AT,
  state: 'waiting',
  headline: `aborted: ${text}`,
  waits: [{ what: text, since: AT }],
  paused: { by: 'slack:U1', byName: text, since: AT, reason: text },
  youCan: [],
  decisions: [{ question: 'plan', choice: 'decline', actor: text, reason: text, at: AT }],
});

suite('the terminal', () => {
  test('a reason or a name neither controls the terminal nor adds a decision', () => {
    const text = formatExplainOutput({ explanation: explanationWith(FORGED), from: 'record', unpolled: [] });
    assert.doesNotMatch(text, CONTROLS);
    assert.equal(text.match(/^decided:/gm)?.length, 1);
    assert.ok(text.includes(`\nstarted by ${SHOWN}: ${SHOWN}\n`), text);
  });

  test('a table cell with a newline stays on one row', () => {
    assert.equal(formatTable(['actor'], [[FORGED]]), `ACTOR\n${SHOWN}`);
  });

  test('an unknown key with a newline stays on one line of the error', () => {
    assert.throws(
      () => parse(httpProxySchema, { url: 'http://proxy', [FORGED]: 1 }, 'a.yaml'),
      ({ message }: Error) => message.startsWith(`Cannot use a.yaml\n  ${SHOWN}: 1 — expected no such key`),
    );
  });

  test('a log entry keeps its tabs, and its further lines are indented', async () => {
    const printed: string[] = [];
    const output = { json: false, line: (line: string) => void printed.push(line) } as Output;
    await printLogLines(output, 'zone03', { follow: true }, async (onLine) =>
      onLine({ at: AT, from: 'web@1', text: '\u001b[31m\ta\nb\r' }),
    );
    assert.deepEqual(printed, ['2030-01-01T00:00:00 web@1  \\u001b[31m\ta\n  b']);
  });

  for (const [name, words] of Object.entries({
    Japanese: '本番環境のディスクを交換するため一時停止します'.repeat(3),
    emoji: '👩‍👩‍👧🇯🇵✅'.repeat(20),
    'combining marks': 'e\u0301'.repeat(90),
  })) {
    test(`the live view wraps ${name} at 50 columns and loses nothing`, () => {
      const steps = [{ step: 'vpc', summary: words, state: 'failed', error: `${words}\nmore` }] as const;
      const explanation = { ...explanationWith('a\nb'), waits: [{ what: words, since: AT }] };
      const shown = {
        progress: { state: 'running', startedAt: AT, steps },
        explanation,
        unpolled: [],
      } as const;
      const lines = renderProgressFrame(shown, { colors: NO_COLORS, now: 0, width: 50, height: 40 });
      for (const line of lines) assert.ok(stringWidth(line) <= 50 && !line.includes('\n'), line);
      assert.ok(lines.some((line) => stringWidth(line) >= 49));
      assert.ok(
        lines
          .map((line) => line.trim())
          .join('')
          .includes(words),
      );
    });

    test(`a table with ${name} is aligned and fits`, () => {
      const lines = formatTable(
        ['says', 'id'],
        [
          [`a ${words}`, '#1'],
          ['b', '#2'],
        ],
        50,
      )
        .split('\n')
        .slice(1);
      assert.deepEqual(
        lines.map((line) => stringWidth(line)),
        [50, 50],
      );
    });
  }
});

suite('Markdown for the Temporal UI', () => {
  for (const [reason, shown] of [
    ['[docs](https://example.com/x)', String.raw`\[docs\]\(https\://example.com/x)`],
    [
      '<img src=x> &amp; `a` **b** _c_ ~d~ \\',
      String.raw`\<img src=x\> \&amp; \`a\` \*\*b\*\* \_c\_ \~d\~ \\`,
    ],
    ['a\n\n- you can: approve', 'a  - you can: approve'],
    ['max_unavailable of web-1 (zone03)', 'max_unavailable of web-1 (zone03)'],
  ] as const)
    test(`${JSON.stringify(reason)} is rendered literally`, () => {
      const paused = { by: 'ada', since: AT, reason };
      const status = { ...explanationWith('a'), headline: reason, waits: [], paused, youCan: [] };
      const text = currentDetailsMarkdown(status, { namespace: 'prod', refused: [] });
      // Like every other display, it shows a line break in a reason as `\n`.
      const oneLine = shown.replace('  ', String.raw`\\n\\n`);
      assert.equal(
        text,
        `**waiting** — ${shown}\n\n- paused by ada at ${AT.slice(0, 10)} ${AT.slice(11, 19)} UTC: ${oneLine}`,
      );
    });
});

suite('Slack', () => {
  const explanation = explanationWith('@channel <!here> https://ada:hunter2@example.com\n:x: forged');

  test('every text of a message is verbatim', () => {
    const message = JSON.stringify(
      renderOperationMessage({ operation: 'a', explanation, progress: undefined, startedAt: AT }),
    );
    assert.equal(message.match(/"verbatim":true/g)?.length, 3);
    assert.equal(message.match(/"type":"mrkdwn"/g)?.length, 3);
    assert.doesNotMatch(message, /<!here>|hunter2/);
  });

  test('a decision and a pause are one line each in the thread', () => {
    const lines = threadReplies(explanation, undefined, undefined).flatMap(({ text }) => text.split('\n'));
    assert.equal(lines.length, 2);
  });
});

suite('pictures', () => {
  test('text has only characters that XML allows', () => {
    assert.equal(
      svgText(0, 0, 1, 'red', '\u001b\u0000\uffff\ud800<😀'),
      '<text x="0" y="0" font-size="1" fill="red">\\u001b\\u0000\ufffd\ufffd&lt;😀</text>',
    );
  });

  test('a wide character is two columns wide', () => {
    assert.equal(textWidth('日本', 12), textWidth('abcd', 12));
  });
});

suite('--grep', () => {
  const parsers = flattenCommands(buildProgram()).flatMap(({ options }) =>
    options.flatMap(({ long, parseArg }) => (long === '--grep' && parseArg ? [parseArg] : [])),
  );

  test('every command passes the pattern on as it was typed', () => {
    assert.equal(parsers.length, 4);
    for (const parseArg of parsers) {
      for (const pattern of ['(?i)error', '(?is)a.b', 'GET /a/b'])
        assert.equal(parseArg(pattern, ''), pattern);
      assert.throws(() => parseArg('(?i)(', ''), /Expected a regular expression/);
    }
  });

  test('(?i) ignores case when the client filters lines itself', () => {
    assert.deepEqual(
      ['(?i)error', 'error'].map((one) => grepExpression(one).test('An ERROR')),
      [true, false],
    );
  });
});
