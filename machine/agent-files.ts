/** Renders the agents' systemd units and system users for an image. */
import { MACHINE_CONFIG_PATH } from '../domain/machine-config.ts';
import { type Agent, type Agents, unitName } from '../domain/machines/agent.ts';

const NETWORK = 'network-online.target';

/** Renders the systemd unit file of each agent, keyed by unit name. */
export const renderAgentUnitFiles = (agents: Agents): Readonly<Record<string, string>> =>
  Object.fromEntries(Object.entries(agents).map(([name, agent]) => [unitName(name, agent), unitText(agent)]));

/**
 * Paths that must exist for a unit to start. zonewright's own agents need the machine config, which an image may boot
 * without. The join agent also starts on any machine where cloud-init has run, and fetches the config.
 */
function conditionsOf({ program, on }: Agent): readonly string[] {
  if (on === 'every boot') return [`|${MACHINE_CONFIG_PATH}`, '|/var/lib/cloud/instance'];
  return program === undefined ? [] : [MACHINE_CONFIG_PATH];
}

function unitText(agent: Agent): string {
  const { user, unit } = agent;
  const { description, after = [], before = [], wants = [], type, service } = unit;
  const lines = [
    '[Unit]',
    `Description=${description}`,
    `After=${[NETWORK, ...after].join(' ')}`,
    ...before.map((name) => `Before=${name}`),
    `Wants=${[NETWORK, ...wants].join(' ')}`,
    ...conditionsOf(agent).map((path) => `ConditionPathExists=${path}`),
    'StartLimitIntervalSec=0',
    '',
    '[Service]',
    ...(type === undefined ? [] : [`Type=${type}`]),
    ...(user === undefined ? [] : [`User=${user.name}`]),
    // Block the metadata service, and so the instance role, except for root and the Temporal worker, which writes backups.
    ...(user === undefined || user.name === 'zonewright' ? [] : ['IPAddressDeny=169.254.169.254']),
    ...service,
    '',
    '[Install]',
    'WantedBy=multi-user.target',
  ];
  return `${lines.join('\n')}\n`;
}

/** The `sysusers.d` file for the agents' users, except those that packages create. */
export const renderAgentSysusersFile = (agents: Agents): string =>
  [
    ...new Set(
      Object.values(agents).flatMap(({ user }) =>
        user?.description === undefined ? [] : [`u ${user.name} - "${user.description}" /\n`],
      ),
    ),
  ].join('');
