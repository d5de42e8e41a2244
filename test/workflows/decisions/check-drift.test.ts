import assert from 'node:assert/strict';
import { decisionTable } from './decisions.ts';
import { activeZone } from './zones.ts';

const opened = {
  change: 'changed',
  kind: 'security-group-rules',
  step: 'rules',
  how: ['port 22 is open'],
} as const;
/** The difference is on the second page. */
const answers = {
  'parts.drift': ({ from }: { readonly from: number }) =>
    from === 0 ? { compared: 30, differences: [], next: 30 } : { compared: 2, differences: [opened] },
};

decisionTable({ type: 'CheckDrift', world: activeZone(), input: {} }, [
  { when: 'a scheduled check finds no drift', input: { actor: 'schedule:drift' }, then: 'done', changes: [] },
  {
    when: 'a scheduled check finds the backup schedule missing',
    input: { actor: 'schedule:drift' },
    answers: { 'automation.missing': ['zone03 has no backup schedule'] },
    then: 'GateFailed',
    message: /warning: zone03 has no backup schedule/,
  },
  {
    when: 'a scheduled check finds only an open port',
    input: { actor: 'schedule:drift' },
    answers: { 'parts.drift': { exposure: ['port 30080 is open'] } },
    then: 'done',
    check: async (run) =>
      assert.partialDeepStrictEqual((await run.end()).result, { warnings: ['port 30080 is open'] }),
  },
  { when: 'a manual check finds drift', answers, then: 'done', changes: [] },
  {
    when: 'a scheduled check finds drift',
    input: { actor: 'schedule:drift' },
    answers,
    changes: [],
    then: 'GateFailed',
    message: /in 1 of 32 resources.*\s+~ rules .*\s+port 22 is open/,
  },
]);
