/** Admits an address to a zone by adding it to the zone file, so that the next update keeps it. */
import { statSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { cidrSchema } from '../../../domain/zone/spec/fields.ts';
import { ClientError } from '../../../connections/errors.ts';
import { readExistingZoneSpec, readZoneSpec } from '../../../planning/zones/read-spec.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { ask, canAsk } from '../../terminal/confirm.ts';
import { ownAddressRange, admitCommand, admitsRange } from '../../access/own-address.ts';
import { editFile } from '../../project/edit-file.ts';
import type { Output } from '../../terminal/output.ts';

interface SshFromOptions {
  readonly sshFrom?: string;
  readonly plan?: boolean;
  readonly yes?: boolean;
}

/** A pipe can be read only once. */
const isRegularFile = (file: string): boolean => statSync(file, { throwIfNoEntry: false })?.isFile() === true;

function admit(output: Output, file: string, present: readonly string[], range: string): void {
  if (admitsRange(present, range)) return;
  editFile(file, [
    ['border', 'sshFrom'],
    [...present, range],
  ]);
  output.progress(`added ${range} to "border.sshFrom" in ${file}`);
}

/** Runs before `zone update`. */
export async function applySshFrom(output: Output, file: string, { sshFrom }: SshFromOptions): Promise<void> {
  if (sshFrom === undefined) return;
  const ranges = sshFrom.split(',').map((one) => rangeOf(one.trim()));
  if (!isRegularFile(file))
    throw new ClientError('usage', `Cannot add ${ranges.join(', ')} to "${file}"`, {
      expectation: 'the path of a zone file',
    });
  for (const range of ranges)
    admit(output, file, (await readExistingZoneSpec(file)).spec.border.sshFrom, range);
}

function rangeOf(text: string): string {
  const range = isIPv4(text) ? `${text}/32` : text;
  const [issue] = cidrSchema.safeParse(range).error?.issues ?? [];
  if (issue) throw new ClientError('usage', `Invalid --ssh-from "${text}"`, { expectation: issue.message });
  return range;
}

/** Runs before `zone create`. Only a user at a terminal can accept the offer; `--yes` opens no port. */
export async function offerOwnAddress(
  output: Output,
  file: string,
  { plan, yes }: SshFromOptions,
): Promise<void> {
  // The command itself reports a bad file or context.
  const range = await rangeToOffer(file).catch(() => undefined);
  if (range === undefined) return;
  const question = `kubectl and logs reach the zone through SSH, which is closed. Admit your address, ${range}?`;
  if (!plan && !yes && canAsk(output) && (await ask(question))) return admit(output, file, [], range);
  output.progress(
    `note: kubectl and logs need SSH, which is closed; to admit your address later, run: ${admitCommand(file, range)}`,
  );
}

async function rangeToOffer(file: string): Promise<string | undefined> {
  const context = loadContext();
  if (context.temporal.awsIdentity !== true || !isRegularFile(file)) return undefined;
  const { spec } = await readZoneSpec(file, async () => 0);
  return spec.border.sshFrom.length === 0 ? ownAddressRange(context) : undefined;
}
