import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diagnoseZone } from '../../clients/overview/health.ts';
import type { MachineView } from '../../clients/zones/machines.ts';
import { routingProblems } from '../../domain/discovery/routers.ts';

test('a silent router is a problem of its own only while its machine runs', () => {
  const problems = routingProblems({ services: {}, frozen: [], problems: [], routers: { 'i-0a': null } });
  const said = (state: string) => {
    const border = { machine: 'border-0', role: 'border', instanceId: 'i-0a', state } as MachineView;
    return diagnoseZone([border], { problems }, []).problems;
  };
  assert.deepEqual(said('running'), ['routing: "i-0a" is silent']);
  assert.deepEqual(said('stopped'), ['border-0 is stopped']);
});
