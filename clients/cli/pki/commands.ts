/** `zonewright pki list` and `pki rotate`: show and replace a zone's CAs, keys and certificates. */
import { Argument, Option } from 'commander';
import { ROTATION_PHASES, ROTATION_TARGETS } from '../../../domain/pki/rotation-names.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { ListedKey } from '../../zones/keys.ts';
import type { CliCommand } from '../shared/command.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';

export function addZoneKeyCommands(pki: CliCommand): void {
  pki
    .command('list')
    .argument('<zone>', 'zone name')
    .description('list the CAs, keys and certificates of a zone, and when they expire')
    .example('pki list zone03')
    .action(commandAction(list));

  setStartOperationAction(
    'RotateKeys',
    pki
      .command('rotate')
      .argument('<zone>', 'zone name')
      .addArgument(new Argument('[keys...]', 'what to replace').choices([...ROTATION_TARGETS, 'all']))
      .addOption(new Option('--until <phase>', 'stop after this phase').choices(ROTATION_PHASES))
      .option('--resume', 'continue the rotation that is under way')
      .option('--no-restart-pods', 'leave the pods that know only the old Kubernetes CA running')
      .description('replace keys or CAs of a zone: trust the new ones, use them, then drop the old ones')
      .example('pki rotate zone03 kubernetes-ca --until trust', 'Add a new CA, and stop')
      .example('pki rotate zone03 --resume')
      .example('pki rotate zone03 all', 'Replace every CA and key'),
    ({ keys }) => ({ targets: keys }),
  );
}

async function list(output: Output, name: string): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { findActiveZone } = await import('../../../planning/zones/find-zone.ts');
  const { listZoneKeys } = await import('../../zones/keys.ts');
  const { rotationWarnings } = await import('../../../domain/pki/rotation.ts');
  const context = loadContext();
  const manifest = await findActiveZone(name, context);
  const found = await listZoneKeys(context, manifest);
  const head = ['kind', 'name', 'machine', 'key', 'signed by', 'expires (UTC)', 'status'];
  const text = [
    formatTable(head, found.keys.map(rowOf)),
    ...found.unchecked.map((reason) => `not listed: ${reason}`),
    ...rotationWarnings(manifest),
  ];
  output.result({ format: 'pki/1', ...found }, text.join('\n'));
}

const rowOf = ({ kind, name, machine, keyId, signedBy, expiresAt, state, use }: ListedKey): string[] => [
  kind,
  name,
  machine ?? '',
  keyId ?? '',
  signedBy ?? '',
  expiresAt?.slice(0, 16).replace('T', ' ') ?? 'never',
  [use, state === 'valid' && use ? undefined : state].filter(Boolean).join(', '),
];
