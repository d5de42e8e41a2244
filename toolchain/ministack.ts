import { pythonServer } from './python-server.ts';

/** Another AWS emulator, which shares no code with the sandbox's: tests ask it for a second opinion. */
export const ministack = pythonServer({
  name: 'ministack',
  version: '1.5.33',
  command: 'ministack',
  main: 'from ministack.app import main; main()',
});
