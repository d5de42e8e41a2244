/** What an image has of the table of agents beside their programs: units, and the system users that they run as. */
import { MACHINE_CONFIG_PATH } from '../domain/machine-config.ts';
import { type Agent, type Agents, unitName } from '../domain/machines/agent.ts';

const NETWORK = 'network-online.target';

/** Text of each agent's unit, by its name. */
export const agentUnits = (agents: Agents): Readonly<Record<string, string>> =>
  Object.fromEntries(Object.entries(agents).map(([name, agent]) => [unitName(name, agent), unitText(agent)]));

/** Ours read the machine's configuration, and an image may boot where there is none. The join asks for it where cloud-init has run. */
function conditionsOf({ program, on }: Agent): readonly string[] {
  if (on === 'every boot') return [`|${MACHINE_CONFIG_PATH}`, '|/var/lib/cloud/instance'];
  return program === undefined ? [] : [MACHINE_CONFIG_PATH];
}

function unitText(agent: Agent): string {
  const { user, unit } = agent;
  const { description, after = [], wants = [], type, service } = unit;
  const lines = [
    '[Unit]',
    `Description=${description}`,
    `After=${[NETWORK, ...after].join(' ')}`,
    `Wants=${[NETWORK, ...wants].join(' ')}`,
    ...conditionsOf(agent).map((path) => `ConditionPathExists=${path}`),
    'StartLimitIntervalSec=0',
    '',
    '[Service]',
    ...(type === undefined ? [] : [`Type=${type}`]),
    ...(user === undefined ? [] : [`User=${user.name}`]),
    // The credentials of the machine's role are for root, and for the worker that makes backups.
    ...(user === undefined || user.name === 'zonewright' ? [] : ['IPAddressDeny=169.254.169.254']),
    ...service,
    '',
    '[Install]',
    'WantedBy=multi-user.target',
  ];
  return `${lines.join('\n')}\n`;
}

/** `sysusers.d` of the agents' users, but for those that packages make. */
export const agentUsers = (agents: Agents): string =>
  [
    ...new Set(
      Object.values(agents).flatMap(({ user }) =>
        user?.description === undefined ? [] : [`u ${user.name} - "${user.description}" /\n`],
      ),
    ),
  ].join('');
