/** An agent is a row in the table, its program and a test: the rest follows from the row. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { unitsOf } from '../../agents/join/units.ts';
import { AGENTS } from '../../domain/agents.ts';
import { type Agent, discoveryUsers, nodeExecStart, agentSettingsFor } from '../../domain/machines/agent.ts';
import {
  machineConfigSchema,
  machineConfigSchemaOf,
  readAgentSettings,
} from '../../domain/machine-config.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { agentUnits, agentUsers } from '../../machine/agent-files.ts';
import { programsOf } from '../../clients/recipes/bundle-agents.ts';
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
  unit: { description: 'Tides at this node', service: [nodeExecStart('tides'), 'Restart=always'] },
};
const agents = { ...AGENTS, tides };
const { instanceId, privateIp } = nodeFacts();

test('the row gives the unit, its user and the program that it runs', () => {
  const unit = agentUnits(agents)['zonewright-tides.service'] ?? '';
  assert.match(unit, /^User=zonewright-tides$/m);
  assert.match(unit, /^ExecStart=.*\/agents\/tides\.mjs$/m);
  assert.match(agentUsers(agents), /^u zonewright-tides - "Tides" \/$/m);
  assert.equal(programsOf(agents)['tides'], 'agents/tides.ts');
});

test('only root and the zone worker ask for the credentials of their machine', () => {
  const units = Object.entries(agentUnits(agents));
  const denied = units.filter(([, text]) => /^IPAddressDeny=169\.254\.169\.254$/m.test(text));
  assert.deepEqual(denied.map(([name]) => name.replace(/^zonewright-|\.service$/g, '')).toSorted(), [
    'alertmanager',
    'api-proxy',
    'border-agent',
    'haproxy',
    'journal-sender',
    'log-gate',
    'log-store',
    'member-metrics',
    'names',
    'node-exporter',
    'node-router',
    'pod-logs',
    'prometheus',
    'sign-in',
    'tides',
  ]);
});

test('the join starts it on the machines that the row names', () => {
  assert.equal(unitsOf({ role: 'worker' }, agents).at(-1), 'zonewright-tides.service');
  assert.deepEqual(unitsOf({ role: 'border' }, agents), unitsOf({ role: 'border' }));
});

test('it has a certificate, and with it is a user of the discovery etcd', () => {
  const facts = { domain: 'zone03.example.com', role: 'worker', slot: 0, instanceId, privateIp } as const;
  const profile = certificateProfiles({ ...facts, serviceCidr: SERVICE_CIDR }, agents).at(-1);
  assert.deepEqual(
    [profile?.id, profile?.commonName, profile?.path, profile?.owner],
    ['discovery-tides', `tides:${instanceId}`, '/etc/zonewright/pki/discovery-tides', 'zonewright-tides'],
  );
  const users = discoveryUsers({ instanceId, role: 'worker' }, agents);
  assert.equal(users['discovery-tides']?.name, profile?.commonName);
});

test('its machines are told what it has to know, and no others know the word', () => {
  const zone = {
    zone: 'zone03',
    temporal: { address: 'temporal:7233', namespace: 'prod' },
    forwarding: { allow: [], deny: [] },
  };
  const told = { ...machineConfig('worker'), ...agentSettingsFor('worker', zone, agents) };
  const config = machineConfigSchemaOf(agents).parse(told);
  assert.deepEqual(readAgentSettings(config, settings), { harbour: 'zone03-harbour' });
  assert.deepEqual(agentSettingsFor('director', zone, agents), {});
  assert.throws(() => machineConfigSchema.parse(told), /tides/);
});
