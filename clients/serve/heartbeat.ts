/** Preloaded into a supervised Node process. It tells the supervisor, on file descriptor 4, that the event loop still runs. */
import { write } from 'node:fs';

// Threads and forked processes inherit Node's options, but must not answer for this process.
if (process.env['ZONEWRIGHT_HEARTBEAT']) {
  delete process.env['ZONEWRIGHT_HEARTBEAT'];
  setInterval(() => write(4, '.', () => undefined), 1_000).unref();
}
