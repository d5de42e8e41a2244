/** The settings with which `control-plane update` moves to another Temporal. `instance/mover.ts` carries the move out. */
import { randomUUID } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { ClientError } from '../../connections/errors.ts';
import { withHttpUiUrl } from '../../domain/store/migrations/context.ts';
import { temporalSettingsSchema } from '../../domain/context.ts';
import {
  externalTemporalOf,
  temporalIdOf,
  type MovedTemporal,
  type ServerSettings,
} from '../../domain/control-plane/installation.ts';
import { mapTemporalFiles } from '../../domain/control-plane/temporal-files.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { isLoopbackAddress } from '../../domain/network/host-port.ts';
import { differenceText, valueDifferences } from '../../domain/services/spec/difference.ts';
import { readText } from './settings.ts';

export interface MoveOptions {
  /** The path of a file with a `temporal` section. */
  readonly temporal?: string;
  readonly newDatabase?: boolean;
  readonly abandon?: boolean;
}

/** Other keys are ignored, so that a context can be passed. */
const temporalFileSchema = z.looseObject({
  temporal: temporalSettingsSchema.superRefine(({ address, embedded, awsIdentity, tls }, context) => {
    const expected = (path: string[], message: string) => context.addIssue({ code: 'custom', path, message });
    if (embedded)
      expected(
        ['embedded'],
        'a Temporal cluster or Temporal Cloud; for the embedded Temporal, pass --new-database',
      );
    else if (awsIdentity)
      expected(['awsIdentity'], 'a direct connection to Temporal, not a login to a control plane');
    else if (isLoopbackAddress(address))
      expected(['address'], "an address that the control plane's instance can reach");
    if ((tls?.certFile === undefined) !== (tls?.keyFile === undefined))
      expected(['tls'], 'both "certFile" and "keyFile", or neither');
  }),
});

function readTemporalFile(path: string): NonNullable<MovedTemporal['external']> {
  const { temporal } = parse(temporalFileSchema, parseYaml(readText(path), path, temporalFileSchema), path);
  const files: Record<string, string> = {};
  const settings = mapTemporalFiles(withHttpUiUrl(temporal), (file, key) => {
    files[key] = readText(resolve(dirname(path), file));
    return key;
  });
  return { settings, files };
}

export const asksForMove = ({ temporal, newDatabase }: MoveOptions): boolean =>
  temporal !== undefined || newDatabase === true;

const placeOf = (settings: ServerSettings): string => {
  const external = externalTemporalOf(settings);
  return external ? `namespace "${external.namespace}" at ${external.address}` : 'the embedded Temporal';
};

/** @param begun the settings in the record, which are those of an interrupted move if their Temporal differs */
export function withChosenTemporal(
  before: ServerSettings,
  begun: ServerSettings,
  options: MoveOptions,
): ServerSettings {
  if (!asksForMove(options)) {
    if (options.abandon)
      throw new ClientError('usage', 'Cannot use --abandon without a move', {
        expectation: '--temporal or --new-database',
      });
    return before;
  }
  const formerNamespaces = [before, begun].flatMap((one) => [
    ...(one.temporal?.formerNamespaces ?? []),
    (externalTemporalOf(one) ?? one).namespace,
  ]);
  const temporal: MovedTemporal = {
    id: randomUUID().slice(0, 8),
    ...(options.temporal !== undefined && { external: readTemporalFile(options.temporal) }),
    formerNamespaces: [...new Set(formerNamespaces)],
    abandonsFormer: options.abandon === true,
  };
  const after: ServerSettings = { ...before, format: 2, temporal };
  // The same namespace only gets new credentials, and an interrupted move goes on.
  const known = [
    ...(temporal.external ? [before] : []),
    ...(temporalIdOf(begun) === temporalIdOf(before) ? [] : [begun]),
  ];
  const same = known.find((one) => placeOf(one) === placeOf(after));
  return same ? { ...after, temporal: { ...temporal, id: temporalIdOf(same) } } : after;
}

/** The plan's lines about Temporal. Files hold secrets, so they are only named. */
export function moveLines(before: ServerSettings, begun: ServerSettings, after: ServerSettings): string[] {
  const target = after.temporal?.external;
  if (temporalIdOf(after) !== temporalIdOf(before))
    return [
      `Temporal: ${placeOf(before)} → ${target ? placeOf(after) : 'the embedded Temporal, with an empty database'}`,
      '  the move waits up to ten minutes until no operation is open, and then copies the schedules and adopts each zone',
      externalTemporalOf(before)
        ? '  histories stay in the former namespace, whose schedules and watches are removed'
        : "  the former database is deleted with its histories; the operations' records stay in the bucket",
      ...(after.temporal?.abandonsFormer
        ? ['warning: if the present servers are not healthy, their open operations are lost']
        : []),
    ];
  const present = before.temporal?.external;
  return [
    ...(temporalIdOf(begun) === temporalIdOf(after)
      ? []
      : [`Temporal: the interrupted move to ${placeOf(begun)} goes back`]),
    ...valueDifferences({ temporal: present?.settings }, { temporal: target?.settings }).map(differenceText),
    ...Object.entries(target?.files ?? {}).flatMap(([key, text]) =>
      text === present?.files[key] ? [] : `Temporal's ${key}: changed`,
    ),
  ];
}
