/**
 * Uploads the part of the audit log that is not uploaded yet. The position is saved after each upload, so a crash can
 * repeat events but loses none.
 */
import { hash } from 'node:crypto';
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { AUDIT_LOG_FOLDER, AUDIT_UPLOADED_METRIC } from '../../domain/machines/audit-log.ts';
import { TEXTFILE_METRICS_DIR } from '../../domain/machines/monitoring.ts';
import type { MachineFiles } from '../host/files.ts';

const POSITION_PATH = '/var/lib/zonewright-audit-log/position';
const METRIC_PATH = `${TEXTFILE_METRICS_DIR}/audit-log.prom`;
const MAX_CHUNK_BYTES = 8 * 1024 * 1024;
/** The start of a file has the unique id of its first event, and so identifies it after rotation has renamed it. */
const IDENTIFYING_BYTES = 128;

interface LogFile {
  readonly descriptor: number;
  readonly id: string;
}

/** @param put stores one gzipped chunk of events, one on each line */
export async function uploadNewAuditEvents(
  files: MachineFiles,
  put: (chunk: Buffer) => Promise<void>,
  maxChunkBytes: number = MAX_CHUNK_BYTES,
): Promise<void> {
  const began = Date.now();
  // A director whose first upload never succeeds must have the metric too, or no alert would fire.
  if (files.read(METRIC_PATH) === undefined) writeUploadedMetric(files, began);
  const names = logFileNames(files);
  const opened: LogFile[] = [];
  try {
    for (const name of names) opened.push(openLogFile(files.at(`${AUDIT_LOG_FOLDER}/${name}`)));
    // The API server has just rotated the log, so a file may be missing from the list.
    if (names.join() !== logFileNames(files).join()) return;
    const [lastId, lastOffset] = files.read(POSITION_PATH)?.split(' ') ?? [];
    const first = opened.findIndex(({ id }) => id === lastId);
    for (const { descriptor, id } of opened.slice(Math.max(0, first))) {
      let offset = id === lastId ? Number(lastOffset) : 0;
      for (let lines; (lines = readLines(descriptor, offset, maxChunkBytes)).length > 0;) {
        await put(gzipSync(lines.toString().split('\n').map(withoutSecretContent).join('\n')));
        offset += lines.length;
        files.write({ path: POSITION_PATH, text: `${id} ${offset}` });
      }
    }
    writeUploadedMetric(files, began);
  } finally {
    for (const { descriptor } of opened) closeSync(descriptor);
  }
}

function writeUploadedMetric(files: MachineFiles, atMs: number): void {
  files.write({ path: METRIC_PATH, text: `${AUDIT_UPLOADED_METRIC} ${Math.floor(atMs / 1_000)}\n` });
}

/** Oldest first: `audit-<time>.log` sorts before `audit.log`. */
const logFileNames = (files: MachineFiles): string[] =>
  files
    .list(AUDIT_LOG_FOLDER)
    .filter((name) => /^audit.*\.log$/.test(name))
    .toSorted();

function openLogFile(path: string): LogFile {
  const descriptor = openSync(path, 'r');
  return { descriptor, id: hash('sha256', read(descriptor, 0, IDENTIFYING_BYTES)) };
}

function read(descriptor: number, offset: number, maxBytes: number): Buffer {
  const buffer = Buffer.alloc(Math.max(0, Math.min(maxBytes, fstatSync(descriptor).size - offset)));
  return buffer.subarray(0, readSync(descriptor, buffer, 0, buffer.length, offset));
}

/** Leaves out a last line that is still being written. A line that exceeds a whole chunk is split. */
function readLines(descriptor: number, offset: number, maxBytes: number): Buffer {
  const bytes = read(descriptor, offset, maxBytes);
  const end = bytes.lastIndexOf('\n') + 1;
  return end === 0 && bytes.length === maxBytes ? bytes : bytes.subarray(0, end);
}

/** The policy logs no Secret, but the message with which the API server refuses one can quote it. */
function withoutSecretContent(line: string): string {
  if (!line.includes('"resource":"secrets"')) return line;
  try {
    const event = JSON.parse(line) as { readonly responseStatus?: Readonly<Record<string, unknown>> };
    const { message: _message, details: _details, ...responseStatus } = event.responseStatus ?? {};
    return JSON.stringify({ ...event, responseStatus });
  } catch {
    // A power cut has left half a line.
    return '';
  }
}
