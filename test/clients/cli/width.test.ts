/** On terminals of 60, 80 and 120 columns, lines fit, ids stay whole, and truncated text is marked. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { NO_COLORS } from '../../../clients/terminal/progress-tree.ts';
import { renderProgressFrame } from '../../../clients/terminal/screen.ts';
import type { StepView } from '../../../domain/explain.ts';
import { formatTable } from '../../../planning/text/table.ts';

const AT = '2026-11-22T17:37:25';
const HEADLINE =
  'asks: worker-1 was not drained in time: default/web-g1-1: The disruption budget web needs 3';
const TABLES: Readonly<Record<string, readonly (readonly string[])[]>> = {
  'op list': [
    ['id', 'type', 'zone', 'state', 'actor', 'started (UTC)', 'took', 'status'],
    [
      'remove-zone05-worker-1',
      'NodeRemove',
      'zone05',
      'blocked',
      'alice@example.com',
      AT,
      '5 min 3 s',
      HEADLINE,
    ],
    ['etcd-backup-zone05.c2ca84dc', 'EtcdBackupRestore', 'zone05', 'done', 'schedule', AT, '6 s', ''],
  ],
  'zone list': [
    ['zone', 'domain', 'state', 'image', 'resources', 'changed (UTC)'],
    ['zone03', 'zone03.dev.zonewright.test', 'active', 'ami-0123456789abcdef0', '61', AT],
  ],
  'zone show --parts': [
    ['step', 'kind', 'id'],
    ['worker-0/pod-route-private-a', 'route', 'rtb-0123456789abcdef0:10.64.0.0/24'],
  ],
  'node list': [
    ['node', 'instance', 'state', 'Kubernetes', 'pods', 'type', 'address', 'launched (UTC)'],
    [
      'worker-0',
      'i-092707562825a03fd',
      'running',
      'not ready, cordoned',
      '12',
      't3.medium',
      '172.16.6.212',
      AT,
    ],
  ],
  'service list': [
    ['zone', 'service', 'instances', 'version', 'images', 'changed (UTC)'],
    ['zone03', 'web', '@1…3 and @4…6', '8f1c2ab0', 'registry.example.com/web@sha256:0123456789', AT],
  ],
  'image list': [
    ['id', 'recipe', 'verified', 'state', 'created (UTC)', 'bake'],
    [
      'ami-0123456789abcdef0',
      'zone',
      'not verified',
      'available',
      AT,
      'bake-0ec86b454c04aa54ea13c48915ad3ee2',
    ],
  ],
  'etcd backups': [
    ['backup', 'state', 'recovery set', 'revision', 'keys', 'size', 'age', 'proof (UTC)', 'kept by'],
    [
      '2026-11-22T17-37-25Z',
      'proven',
      'yes',
      '81234',
      '1204',
      '4.1 MB',
      '2 h',
      AT,
      'no rule: deleted after the next proven backup',
    ],
  ],
  'schedule list': [
    ['id', 'type', 'zone', 'every', 'next (UTC)', 'last (UTC)'],
    ['etcd-backup-zone05', 'EtcdBackupRestore', 'zone05', '1 h', AT, AT],
  ],
  'workers versions': [
    ['version', 'state', 'first seen', 'meaning'],
    ['0.1.0-8f1c2ab0', 'draining', '2026-11-22 17:37', 'has open operations: keep its workers'],
  ],
  'sandbox status': [
    ['process', 'pid', 'state', 'memory', 'log'],
    ['temporal', '4711', 'running', '212 MiB', '/var/lib/zonewright/sandbox/logs/temporal.log'],
  ],
};

/** Returns the cells without spaces. These are ids, which are useless if truncated. */
const idsIn = (cells: readonly string[]): string[] => cells.filter((cell) => !cell.includes(' '));

function assertFits(lines: readonly string[], width: number): void {
  for (const line of lines) assert.ok(line.length <= width, `${line.length} characters: ${line}`);
}

for (const width of [60, 80, 120])
  suite(`${width} columns`, () => {
    for (const [command, [head = [], ...rows]] of Object.entries(TABLES))
      test(`the table of "${command}" fits`, () => {
        const text = formatTable(head, rows, width);
        assertFits(text.split('\n'), width);
        for (const id of idsIn(rows.flat())) assert.ok(text.includes(id), `"${id}" in\n${text}`);
        for (const cell of rows.flat())
          assert.ok(text.includes(cell) || text.includes('…'), `"${cell}" in\n${text}`);
      });

    test('the live view of an operation fits', () => {
      const begun = { startedAt: `${AT}Z` };
      const ended = { ...begun, endedAt: '2026-11-22T17:37:36Z' };
      const steps: StepView[] = [
        {
          step: 'worker-0/instance',
          summary: 'starting worker-0, a t3.medium, at 172.16.6.212',
          state: 'done',
          made: 'i-092707562825a03fd',
          ...ended,
        },
        {
          step: 'worker-0/pod-route-private-a',
          summary: 'routing pods 10.64.0.0/24 to worker-0 in route table private-a',
          state: 'done',
          made: 'rtb-0123456789abcdef0',
          ...ended,
        },
        {
          step: 'worker-0/admission',
          summary: 'waiting for node worker-0 and letting it take work',
          state: 'failed',
          error: 'MachineFailed: its kubelet is not ready, since it has no network',
          ...begun,
        },
      ];
      const question = {
        id: 'q1',
        text: HEADLINE,
        choices: ['wait', 'skip-budgets', 'terminate', 'abort'],
        default: 'abort',
        deadline: '2026-11-23T17:37:25Z',
      };
      const explanation = {
        operation: 'remove-zone05-worker-1',
        type: 'NodeRemove',
        state: 'blocked',
        headline: HEADLINE,
        actor: 'alice',
        reason: '',
        startedAt: `${AT}Z`,
        waits: [],
        youCan: [],
        decisions: [],
        question,
      } as const;
      const shown = { progress: { steps }, explanation, unpolled: ['zone-zone05'] };
      const lines = renderProgressFrame(shown as never, {
        colors: NO_COLORS,
        now: Date.parse(`${AT}Z`) + 60_000,
        width,
        height: 40,
      });
      assertFits(lines, width);
      const text = lines.join('\n');
      assert.match(text, /i-092707562825a03fd$/m);
      assert.match(text, /rtb-0123456789abcdef0$/m);
      const unwrapped = text.replaceAll(/\n +/g, ' ');
      for (const whole of [
        HEADLINE,
        'op decide remove-zone05-worker-1 <wait|skip-budgets|terminate|abort>',
        ': abort',
      ])
        assert.ok(unwrapped.includes(whole), `"${whole}" in\n${text}`);
    });
  });
