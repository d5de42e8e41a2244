/** Points the administrator's context at the control plane, and back. Comments and other keys stay. */
import { copyFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join, dirname } from 'node:path';
import { contextPath, type ZonewrightContext } from '../../connections/contexts.ts';
import { contextSchema } from '../../domain/context.ts';
import {
  type ServerSettings,
  externalTemporalOf,
  sharedContextOf,
} from '../../domain/control-plane/installation.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { editFile, type FileChange } from '../project/edit-file.ts';
import { dataFolder } from '../serve/data-folder.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import { TEMPORAL_UI, zoneProxyAt } from './state/addresses.ts';

const formerFile = (name: string): string => join(dataFolder(name), 'context-before-control-plane.yaml');

/** Returns the context with which the caller reaches a control plane that has these settings, and saves its files. */
export function connectedContext(
  own: ZonewrightContext,
  settings: ServerSettings,
  address: string,
): ZonewrightContext {
  const { payloadEncryption: _, ...context } = own;
  const { ca, contextFiles } = settings;
  const { namespace, ui } = externalTemporalOf(settings) ?? {
    namespace: settings.namespace,
    ui: TEMPORAL_UI,
  };
  const save = (name: string, text = ''): string => {
    const path = join(dataFolder(context.name), 'control-plane', name);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeAtomically(path, text, { mode: 0o600 });
    return path;
  };
  const caFile = save('ca.crt', ca.certificatePem);
  const payloadEncryption = structuredClone(sharedContextOf(settings).payloadEncryption);
  for (const key of payloadEncryption?.keys ?? [])
    if (key.file !== undefined) key.file = save(key.id, contextFiles[key.file]);
  const proxy = zoneProxyAt(address, context.name);
  return {
    ...context,
    ...(payloadEncryption && { payloadEncryption }),
    temporal: {
      address: proxy.users.address,
      namespace,
      awsIdentity: true,
      tls: { caFile },
      ...(ui !== undefined && { ui }),
    },
    zoneProxy: { address: proxy.address, caFile },
  };
}

export function connectContextFile(
  context: ZonewrightContext,
  settings: ServerSettings,
  address: string,
): void {
  const { name, temporal, zoneProxy, payloadEncryption } = connectedContext(context, settings, address);
  const { aws, people = {}, approvals } = sharedContextOf(settings);
  const isFirst = context.temporal.awsIdentity !== true;
  if (isFirst) copyFileSync(contextPath(name), formerFile(name));
  const changes: FileChange[] = [
    [['temporal'], temporal],
    [['zoneProxy'], zoneProxy],
    [['aws', 'permissionsBoundary'], aws.permissionsBoundary],
    [['aws', 'roles'], aws.roles],
  ];
  if (payloadEncryption && !context.payloadEncryption)
    changes.push([['payloadEncryption'], payloadEncryption]);
  if (context.people === undefined) {
    changes.push([['people'], people]);
    if (approvals !== undefined) changes.push([['approvals'], approvals]);
  } else if (isFirst)
    for (const [person, entry] of Object.entries(people))
      if (!(person in context.people)) changes.push([['people', person], entry]);
  editFile(contextPath(name), ...changes);
}

/** Does nothing if `control-plane up` did not change this context. */
export function disconnectContextFile({ name, temporal }: ZonewrightContext): void {
  if (temporal.awsIdentity !== true || !existsSync(formerFile(name))) return;
  const former = parseYaml(readFileSync(formerFile(name)), formerFile(name), contextSchema);
  const paths = [['temporal'], ['zoneProxy'], ['aws', 'roles']];
  editFile(contextPath(name), ...paths.map((path): FileChange => [path, valueAt(former, path)]));
}
