/** The programs with which a release test builds the Dockerfile and runs docker-compose.yml, without a Docker daemon. */
import { debianRootFilesystem } from '../base-root.ts';
import { condaPackage } from '../conda.ts';
import type { Tool } from '../tool.ts';

export const podman: Tool = {
  name: 'podman',
  version: 'installed',
  source: {
    kind: 'apt',
    packages: ['aardvark-dns', 'catatonit', 'iptables', 'netavark', 'podman', 'runc'],
    file: '/usr/bin/podman',
    seconds: 15,
  },
};

const COMPOSE_VERSION = '5.5.1';

export const dockerCompose: Tool = {
  name: 'docker-compose',
  version: COMPOSE_VERSION,
  source: {
    kind: 'packages',
    packages: [
      condaPackage({
        name: 'docker-compose',
        version: COMPOSE_VERSION,
        packages: ['docker-compose'],
        programs: ['docker-compose'],
      }),
    ],
    file: 'docker-compose',
  },
};

/** The base of the test's stand-in images. Like Debian's slim image it has few programs, so a missing one is noticed. */
export const slimRootFilesystem = debianRootFilesystem('slim-root', ['libatomic1', 'netcat-openbsd']);
