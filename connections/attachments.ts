/** The files that tell this machine how to reach attached clusters: `<home>/attached/<context>/<cluster>.json`. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { attachmentSchema, type Attachment } from '../domain/attached-cluster.ts';
import { parseStoredJsonText } from '../domain/store/formats.ts';
import { configHome } from './contexts.ts';
import { writeAtomically } from './atomic-write.ts';

const folderOf = (context: string): string => resolve(configHome(), 'attached', context);
const fileOf = (context: string, name: string): string => join(folderOf(context), `${name}.json`);

export const defaultScratchFolder = (context: string, name: string): string => join(folderOf(context), name);

export const attachmentNames = (context: string): string[] =>
  existsSync(folderOf(context))
    ? readdirSync(folderOf(context)).flatMap((file) => /^([\w-]+)\.json$/.exec(file)?.[1] ?? [])
    : [];

export function readAttachment(context: string, name: string): Attachment | undefined {
  const file = fileOf(context, name);
  return existsSync(file)
    ? parseStoredJsonText(attachmentSchema, readFileSync(file, 'utf8'), `"${file}"`)
    : undefined;
}

export function writeAttachment(context: string, name: string, attachment: Attachment): void {
  const file = fileOf(context, name);
  mkdirSync(folderOf(context), { recursive: true, mode: 0o700 });
  writeAtomically(file, `${JSON.stringify(attachment, undefined, 2)}\n`, { mode: 0o600 });
}

export function removeAttachment(context: string, name: string): void {
  rmSync(fileOf(context, name), { force: true });
  rmSync(defaultScratchFolder(context, name), { recursive: true, force: true });
}
