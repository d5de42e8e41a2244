/** The URL that is requested after each proven backup, so that an outside monitor notices when the backups stop. */
import { ClientError } from './errors.ts';
import { outboundFetch } from './proxy.ts';

const VARIABLE = 'ZONEWRIGHT_BACKUP_PING_URL';

/** @throws {ClientError} if a ping URL is invalid. The error names the variable, but not its value. */
export function assertPingUrlsValid(): void {
  for (const [name, value] of Object.entries(process.env))
    if (
      name.startsWith(VARIABLE) &&
      value &&
      !(/^https?:\/\/[^/@]+([/?]|$)/.test(value) && URL.canParse(value))
    )
      throw new ClientError('usage', `Cannot use ${name}`, {
        expectation: 'an http:// or https:// URL without user and password',
      });
}

/** Requests the URL in `ZONEWRIGHT_BACKUP_PING_URL_<NAME>`, or else in `ZONEWRIGHT_BACKUP_PING_URL`. */
export async function pingMonitor(name: string, signal: AbortSignal): Promise<Response | undefined> {
  assertPingUrlsValid();
  const url = process.env[`${VARIABLE}_${name.toUpperCase().replaceAll('-', '_')}`] || process.env[VARIABLE];
  return url ? outboundFetch(url, { signal }) : undefined;
}
