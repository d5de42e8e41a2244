import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import project from '../../package.json' with { type: 'json' };
import { CHECKOUT, copyCheckout, pack } from './checkout-copy.ts';

/** Unpacks the package. Its dependencies are linked from the checkout into `modules`, so no registry is needed. */
export function unpack(tarball: string, folder: string, modules: string, checkout = CHECKOUT): void {
  mkdirSync(folder, { recursive: true });
  execFileSync('tar', ['-xzf', tarball, '-C', folder, '--strip-components=1']);
  const { dependencies } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
  for (const name of Object.keys(dependencies)) {
    mkdirSync(dirname(join(modules, name)), { recursive: true });
    symlinkSync(join(checkout, 'node_modules', name), join(modules, name));
  }
}

/** Packs the checkout and installs it below `home`. Returns the path of the `zonewright` command. */
export function installPackage(home: string, checkout: string = CHECKOUT): string {
  const copy = join(home, 'checkout');
  const installed = join(home, 'zonewright');
  copyCheckout(copy, checkout);
  symlinkSync(join(checkout, 'node_modules'), join(copy, 'node_modules'));
  const env = { PATH: `${dirname(process.execPath)}:${process.env['PATH']}`, HOME: home };
  unpack(pack(copy, env), installed, join(installed, 'node_modules'), checkout);
  return join(installed, project.bin.zonewright);
}
