/** Adding an agent takes one row in the agent table. Its unit, certificates and settings derive from that row. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { systemdUnitsOf } from '../../agents/join/units.ts';
import { AGENTS } from '../../domain/agents.ts';
import {
  type Agent,
  discoveryEtcdUsersForMachine,
  nodeJsAgentExecStartLine,
  agentSettingsFor,
} from '../../domain/machines/agent.ts';
import {
  machineConfigSchema,
  buildMachineConfigSchema,
  readAgentSettings,
} from '../../domain/machine-config.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { renderAgentUnitFiles, renderAgentSysusersFile } from '../../machine/agent-files.ts';
import { agentEntryModules } from '../../planning/recipes/bundle-agents.ts';
import { machineConfig, nodeFacts, SERVICE_CIDR } from './machine-fixture.ts';

const settings = {
  key: 'tides',
  schema: z.strictObject({ harbour: z.string() }),
  of: ({ zone }: { readonly zone: string }) => ({ harbour: `${zone}-harbour` }),
};
const tides: Agent = {
  on: ['worker'],
  program: 'agents/tides.ts',
  user: { name: 'zonewright-tides', description: 'Tides' },
  settings,
  certificates: {
    'discovery-tides': ({ instanceId }) => {
      const user = { name: `tides:${instanceId}`, grants: [{ key: '/tides/', permission: 'Read' }] } as const;
      return { authority: 'discovery', commonName: user.name, user };
    },
  },
  unit: { description: 'Tides at this node', service: [nodeJsAgentExecStartLine('tides'), 'Restart=always'] },
};
const agents = { ...AGENTS, tides };
const { instanceId, privateIp } = nodeFacts();

test('an agent’s row defines its unit, its user and its program', () => {
  const unit = renderAgentUnitFiles(agents)['zonewright-tides.service'] ?? '';
  assert.match(unit, /^User=zonewright-tides$/m);
  assert.match(unit, /^ExecStart=.*\/agents\/tides\.mjs$/m);
  assert.match(renderAgentSysusersFile(agents), /^u zonewright-tides - "Tides" \/$/m);
  assert.equal(agentEntryModules(agents)['tides'], 'agents/tides.ts');
});

test('only root and the zone’s Temporal worker can read the instance credentials', () => {
  const units = Object.entries(renderAgentUnitFiles(agents));
  const denied = units.filter(([, text]) => /^IPAddressDeny=169\.254\.169\.254$/m.test(text));
  assert.deepEqual(denied.map(([name]) => name.replace(/^zonewright-|\.service$/g, '')).toSorted(), [
    'alertmanager',
    'api-proxy',
    'aws-roles',
    'border-agent',
    'failover',
    'haproxy',
    'ingress',
    'journal-sender',
    'log-gate',
    'log-store',
    'member-metrics',
    'names',
    'network-policy',
    'node-exporter',
    'node-router',
    'pod-logs',
    'prometheus',
    'sign-in',
    'tides',
  ]);
});

test('the join starts an agent only on the roles that its row lists', () => {
  assert.equal(systemdUnitsOf({ role: 'worker' }, agents).at(-1), 'zonewright-tides.service');
  assert.deepEqual(systemdUnitsOf({ role: 'border' }, agents), systemdUnitsOf({ role: 'border' }));
});

test('an agent gets a certificate that authenticates it as a discovery etcd user', () => {
  const facts = { domain: 'zone03.example.com', role: 'worker', slot: 0, instanceId, privateIp } as const;
  const profile = certificateProfiles({ ...facts, serviceCidr: SERVICE_CIDR }, agents).at(-1);
  assert.deepEqual(
    [profile?.id, profile?.commonName, profile?.path, profile?.owner],
    ['discovery-tides', `tides:${instanceId}`, '/etc/zonewright/pki/discovery-tides', 'zonewright-tides'],
  );
  const users = discoveryEtcdUsersForMachine({ instanceId, role: 'worker' }, agents);
  assert.equal(users['discovery-tides']?.name, profile?.commonName);
});

test('only machines that run an agent receive its settings', () => {
  const zone = {
    zone: 'zone03',
    temporal: { address: 'temporal:7233', namespace: 'prod' },
    forwarding: { allow: [], deny: [] },
  };
  const input = { ...machineConfig('worker'), ...agentSettingsFor('worker', zone, agents) };
  const config = buildMachineConfigSchema(agents).parse(input);
  assert.deepEqual(readAgentSettings(config, settings), { harbour: 'zone03-harbour' });
  assert.deepEqual(agentSettingsFor('director', zone, agents), {});
  assert.throws(() => machineConfigSchema.parse(input), /tides/);
});
