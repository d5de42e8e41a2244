/** Every command that edits a user's YAML or JSON file does so here. */
import {
  accessSync,
  appendFileSync,
  constants,
  readFileSync,
  realpathSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { ClientError } from '../../connections/errors.ts';
import { setInYaml } from '../../domain/input/edit-yaml.ts';
import { encodingOf } from '../../domain/input/yaml.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';

/** The value `undefined` removes the key. */
export type FileChange = readonly [path: readonly string[], value: unknown];

/** Makes all changes or none, and leaves everything else as it was written. @throws {ClientError} */
export function editFile(file: string, ...changes: readonly FileChange[]): void {
  try {
    const path = realpathSync(file);
    const bytes = readFileSync(file);
    const encoding = encodingOf(bytes);
    const before = new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes);
    const text = changes.reduce((edited, [keys, value]) => setInYaml(edited, keys, value), before);
    const encoded = Buffer.from(text, encoding === 'utf-8' ? 'utf8' : 'utf16le');
    if (text !== before) replaceFile(path, encoding === 'utf-16be' ? encoded.swap16() : encoded);
  } catch (cause) {
    const keys = changes.map(([path]) => `"${path.join('.')}"`).join(', ');
    const values = changes.length === 1 ? ` to ${JSON.stringify(changes[0]![1])}` : '';
    throw new ClientError('usage', `Cannot set ${keys}${values} in "${file}"`, {
      cause,
      expectation:
        'a file that can be written, with no YAML alias or merge key there; or make the change yourself',
    });
  }
}

/** Another command may be reading the file, and a full disk must not leave half of it. */
function replaceFile(path: string, bytes: Buffer): void {
  const { mode, uid, gid, nlink } = statSync(path);
  // A new file would have another owner or group, or lose its other names.
  const keepsFile = uid !== (process.getuid?.() ?? uid) || gid !== (process.getgid?.() ?? gid) || nlink > 1;
  if (keepsFile && isWritable(path)) return overwrite(path, bytes);
  try {
    writeAtomically(path, bytes, { mode });
  } catch (error) {
    // The folder is read-only, or the file is mounted into a container.
    if (!['EACCES', 'EBUSY', 'EROFS'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    overwrite(path, bytes);
  }
}

/** Takes the additional space first, so that a full disk stops the change before any old byte is lost. */
function overwrite(path: string, bytes: Buffer): void {
  const { size } = statSync(path);
  try {
    appendFileSync(path, '\n'.repeat(Math.max(0, bytes.length - size)));
  } catch (error) {
    truncateSync(path, size);
    throw error;
  }
  writeFileSync(path, bytes, { flag: 'r+' });
  truncateSync(path, bytes.length);
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
