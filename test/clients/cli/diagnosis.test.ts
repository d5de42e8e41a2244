import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diagnoseZone } from '../../../clients/overview/health.ts';
import type { MachineView } from '../../../planning/zones/machines.ts';
import { routingProblems } from '../../../domain/discovery/routers.ts';

test('an unresponsive router is reported separately only while its machine is running', () => {
  const problems = routingProblems({ services: {}, frozen: [], problems: [], routers: { 'i-0a': null } });
  const problemsFor = (state: string) => {
    const border = { machine: 'border-0', role: 'border', instanceId: 'i-0a', state } as MachineView;
    return diagnoseZone([border], { problems }, []).problems;
  };
  assert.deepEqual(problemsFor('running'), ['routing: "i-0a" is not reporting']);
  assert.deepEqual(problemsFor('stopped'), ['border-0 is stopped']);
});
