import { decisionTable } from './decisions.ts';
import { World } from './world.ts';

const world = new World();
const operation = 'bake-1.cut0off0';
const owner = { environment: 'prod.example.com', operation, step: 'vpc', incarnation: 1, name: 'builder' };
world.create('vpc', { owner, plan: { cidr: '10.0.0.0/24' } });

const BAKE = {
  operation,
  endedAt: '2026-01-01T00:00:00Z',
  workflowId: 'bake-1',
  type: 'BakeAmi',
  outcome: 'terminated',
} as const;
const answers = { 'records.complete': [BAKE] };

decisionTable({ type: 'CleanUp', world, input: {} }, [
  { when: 'no operation was terminated', then: 'done' },
  { when: 'a bake was terminated', answers, then: 'done' },
  {
    when: 'a bake was terminated, with --remove',
    answers,
    input: { remove: true },
    then: 'done',
    gone: ['vpc'],
  },
  {
    when: 'the outcome of a bake is unknown, with --remove',
    answers: { 'records.complete': [{ ...BAKE, type: 'unknown', outcome: 'unknown' }] },
    input: { remove: true },
    then: 'done',
  },
]);
