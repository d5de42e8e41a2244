/** A source image without an endpoint for AWS, and without the packages and the container runtime that recipes install. */
import { readFileSync } from 'node:fs';
import { obtainSourceImage } from '../../../sandbox/machines/source-image.ts';
import { sourceImageFiles } from '../../../sandbox/machines/source-image-files.ts';
import { cacheRoot } from '../../../toolchain/cache-folder.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { CA_FILE, OTHER_HOSTS, SCALED_WAITS } from './settings.ts';

const TRUSTED = 'usr/local/share/ca-certificates/sandbox.crt';

/** What a machine needs to live in the sandbox's internet, whether it is a container or has its own kernel. */
export function internetFiles() {
  const ca = readFileSync(CA_FILE, 'utf8');
  const variables = Object.entries({ ...SCALED_WAITS, NODE_EXTRA_CA_CERTS: `/${TRUSTED}` }).map((pair) =>
    pair.join('='),
  );
  return {
    [TRUSTED]: ca,
    'etc/ssl/certs/ca-certificates.crt': ca,
    'etc/environment': '',
    'etc/systemd/system.conf.d/90-sandbox.conf': `[Manager]\nDefaultEnvironment=${variables.join(' ')}\n`,
    'etc/apt/apt.conf.d/90sandbox': 'Dir::Etc::SourceParts "-";\n',
    'etc/apt/sources.list': `deb [trusted=yes] https://${OTHER_HOSTS.packages}/ ./\n`,
  };
}

export async function obtainStockImage() {
  const forContainers = sourceImageFiles({ awsEndpoint: '' }).filter(
    ({ path }) => !path.endsWith('/container-runtime'),
  );
  return obtainSourceImage({
    baseRootTar: await obtainToolByName('stock-root'),
    cache: cacheRoot(),
    files: [
      ...forContainers,
      ...Object.entries(internetFiles()).map(([path, text]) => ({ path, text, mode: 0o644 })),
    ],
  });
}
