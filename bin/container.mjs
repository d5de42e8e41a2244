/** The container command that runs the demo on systems other than Linux. `container-demo.mjs` runs inside. */
import { LaunchError, ROOT } from './launcher.mjs';

/** The port of the Temporal UI in the first light sandbox of a computer, so that the links that the demo prints work outside. */
export const UI_PORT = 22602;
/** The container's own port for the UI. Temporal listens on loopback, which a published port does not reach. */
export const FORWARDED_PORT = 8233;

/**
 * @param {string[]} args the arguments of the `zonewright` command
 * @throws {LaunchError} naming the container command, if they start the demo on a system that cannot run it
 */
export function refuseDemoOutsideLinux([command, ...flags]) {
  if (process.platform === 'linux' || command !== 'start') return;
  if (flags.some((flag) => ['--help', '-h', '--json'].includes(flag))) return;
  const line = [
    'docker run --rm -it --init',
    `-p 127.0.0.1:${UI_PORT}:${FORWARDED_PORT} -v "${ROOT}:/src:ro" -v zonewright-cache:/root/.cache`,
    'docker.io/library/node:26-bookworm node /src/bin/container-demo.mjs',
    ...flags.filter((flag) => ['--once', '--verbose'].includes(flag)),
  ].join(' ');
  throw new LaunchError(`The demo needs Linux. Run it in a container, with Docker or Podman:\n\n  ${line}\n`);
}
