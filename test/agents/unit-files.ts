import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { AGENTS } from '../../domain/agents.ts';
import { renderAgentUnitFiles } from '../../machine/agent-files.ts';

const UNITS = join(import.meta.dirname, '../../examples/images/zone/units');

const AGENT_UNITS = renderAgentUnitFiles(AGENTS);

/** The units of the zone image: those of its recipe and those generated for the agents. */
export const UNIT_NAMES: readonly string[] = [
  // Template units belong to services and are completed on the machine. See `units.test.ts`.
  ...readdirSync(UNITS).filter((unit) => !unit.includes('@')),
  ...Object.keys(AGENT_UNITS),
];

export const unitText = (unit: string): string =>
  AGENT_UNITS[unit] ?? readFileSync(join(UNITS, unit), 'utf8');

/** Returns the words of a unit's `ExecStart`, with environment variables expanded as systemd does. */
export function unitCommand(unit: string, variables: Readonly<Record<string, string>>): readonly string[] {
  const line = /^ExecStart=((?:.*\\\n)*.*)$/m.exec(unitText(unit))?.[1] ?? '';
  return line
    .replaceAll(/\\\n\s*/g, '')
    .replaceAll(/ \$([A-Z_]+)\b/g, (_, name: string) => ` ${variables[name] ?? ''}`)
    .trim()
    .split(/\s+/)
    .map((word) =>
      word.replaceAll(/\$\{(\w+)\}/g, (_, name: string) => {
        const value = variables[name];
        if (value === undefined) throw new Error(`Cannot expand "${name}" in ${unit}`);
        return value;
      }),
    );
}

/** Parses the `KEY=value` lines of environment files. */
export const readVariables = (...texts: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    texts
      .join('\n')
      .split('\n')
      .filter((line) => line.includes('='))
      .map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
