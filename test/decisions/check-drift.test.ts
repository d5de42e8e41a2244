import { decisions } from './decisions.ts';
import { activeZone } from './zones.ts';

const opened = {
  change: 'changed',
  kind: 'security-group-rules',
  step: 'rules',
  how: ['port 22 is open'],
} as const;
/** It is found on the second page. */
const answers = {
  'parts.drift': ({ from }: { readonly from: number }) =>
    from === 0 ? { compared: 30, differences: [], next: 30 } : { compared: 2, differences: [opened] },
};

decisions({ type: 'CheckDrift', world: activeZone(), input: {} }, [
  { when: 'a schedule finds nothing', input: { actor: 'schedule:drift' }, then: 'done', changes: [] },
  { when: 'a person finds something', answers, then: 'done', changes: [] },
  {
    when: 'a schedule finds something',
    input: { actor: 'schedule:drift' },
    answers,
    changes: [],
    then: 'GateFailed',
    says: /in 1 of 32 parts.*\s+~ rules .*\s+port 22 is open/,
  },
]);
