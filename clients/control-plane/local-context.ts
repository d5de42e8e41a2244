/** Points the administrator's context at the control plane, and back. Comments and other keys stay. */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { parseDocument, type Document } from 'yaml';
import { contextPath, type ZonewrightContext } from '../../connections/contexts.ts';
import type { ServerSettings } from '../../domain/control-plane/installation.ts';
import { dataFolder } from '../serve/data-folder.ts';
import { sharedContextOf } from './settings.ts';
import { TEMPORAL_UI, zoneProxyAt } from './state/addresses.ts';

const formerFile = (name: string): string => join(dataFolder(name), 'context-before-control-plane.yaml');
const read = (path: string): Document => parseDocument(readFileSync(path, 'utf8'));

/** Saves the control plane's CA certificate, and returns the context with which the caller reaches it. */
export function connectedContext(
  context: ZonewrightContext,
  { ca, namespace }: ServerSettings,
  address: string,
): ZonewrightContext {
  const caFile = join(dataFolder(context.name), 'control-plane-ca.crt');
  mkdirSync(dataFolder(context.name), { recursive: true, mode: 0o700 });
  writeFileSync(caFile, ca.certificatePem);
  const proxy = zoneProxyAt(address, context.name);
  return {
    ...context,
    temporal: {
      address: proxy.users.address,
      namespace,
      awsIdentity: true,
      tls: { caFile },
      ui: TEMPORAL_UI,
    },
    zoneProxy: { address: proxy.address, caFile },
  };
}

export function connectContextFile(
  context: ZonewrightContext,
  settings: ServerSettings,
  address: string,
): void {
  const { name, temporal, zoneProxy } = connectedContext(context, settings, address);
  const { aws, people = {}, approvals } = sharedContextOf(settings);
  const isFirst = context.temporal.awsIdentity !== true;
  if (isFirst) copyFileSync(contextPath(name), formerFile(name));
  edit(name, (document) => {
    document.set('temporal', temporal);
    document.set('zoneProxy', zoneProxy);
    document.setIn(['aws', 'permissionsBoundary'], aws.permissionsBoundary);
    document.setIn(['aws', 'roles'], aws.roles);
    if (context.people === undefined) {
      document.set('people', people);
      if (approvals !== undefined) document.set('approvals', approvals);
    } else if (isFirst)
      for (const [person, entry] of Object.entries(people))
        if (!(person in context.people)) document.setIn(['people', person], entry);
  });
}

/** Does nothing if `control-plane up` did not change this context. */
export function disconnectContextFile({ name, temporal }: ZonewrightContext): void {
  if (temporal.awsIdentity !== true || !existsSync(formerFile(name))) return;
  const former = read(formerFile(name));
  edit(name, (document) => {
    for (const path of [['temporal'], ['zoneProxy'], ['aws', 'roles']]) {
      if (former.hasIn(path)) document.setIn(path, former.getIn(path));
      else document.deleteIn(path);
    }
  });
}

function edit(name: string, change: (document: Document) => void): void {
  const path = realpathSync(contextPath(name));
  const document = read(path);
  change(document);
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, document.toString({ lineWidth: 0 }), { mode: statSync(path).mode });
  renameSync(draft, path);
}
