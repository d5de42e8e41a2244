import { pythonServer } from '../python-server.ts';

/** A second, independent AWS emulator that tests use to cross-check the sandbox. */
export const ministack = pythonServer({
  name: 'ministack',
  lock: `${import.meta.dirname}/python/ministack`,
  version: '1.5.33',
  command: 'ministack',
  main: 'from ministack.app import main; main()',
});
