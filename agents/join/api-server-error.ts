/** Finds out why an API server does not start. A user cannot read the journal of a director that an update has deleted again. */
import type { JoinDependencies } from './machine.ts';

/** The last words of kube-apiserver: before it has set up its logging, and after. */
const FATAL_LINE = /^Error: (.+)$|"command failed" err="(.+)"$/gm;

/** Returns the API server's last fatal error, if its journal has one and can be read. */
export async function lastApiServerError({ readUnitLog }: JoinDependencies): Promise<string | undefined> {
  const log = (await readUnitLog?.('kube-apiserver.service').catch(() => undefined)) ?? '';
  const [, plain, quoted] = [...log.matchAll(FATAL_LINE)].at(-1) ?? [];
  return plain ?? quoted?.replaceAll('\\"', '"');
}
