import { basename } from 'node:path';
import type { MachineFiles } from '../host/files.ts';

/** User of the router's agent; HAProxy is of its group. */
const READER = 'zonewright-router';

/** Keys and certificates of public names as HAProxy reads them: `certificates/<host>.pem`, and the list of them. */
export class InstalledCertificates {
  readonly #files: MachineFiles;
  readonly #folder: string;

  constructor(files: MachineFiles, folder: string) {
    this.#files = files;
    this.#folder = folder;
  }

  read(host: string): string | undefined {
    return this.#files.read(this.#path(host));
  }

  /** The list comes last: what it names is whole. */
  write(host: string, text: string): void {
    const file = { mode: 0o640, owner: READER };
    this.#files.write({ ...file, path: this.#path(host), text });
    const names = this.#files.list(`${this.#folder}/certificates`).filter((name) => name.endsWith('.pem'));
    const lines = names.toSorted().map((name) => {
      const served = basename(name, '.pem');
      // File, then the SNI names that it is served for. Some browsers keep a URL's trailing dot in SNI.
      return `${this.#files.at(`${this.#folder}/certificates/${name}`)} ${served} ${served}.\n`;
    });
    this.#files.write({ ...file, path: `${this.#folder}/certificates.list`, text: lines.join('') });
  }

  /** The authority by which services are known that speak TLS. */
  writeAuthority(text: string): void {
    this.#files.write({ path: `${this.#folder}/services-ca.crt`, text });
  }

  #path = (host: string): string => `${this.#folder}/certificates/${host}.pem`;
}
