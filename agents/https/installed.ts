import { basename } from 'node:path';
import type { MachineFiles } from '../host/files.ts';

/** The router agent's user. HAProxy is in its group. */
const READER = 'zonewright-router';

/** Stores public certificates and their keys for HAProxy: `certificates/<host>.pem`, and a crt-list of them. */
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

  /** Installs a host's certificate, then rewrites HAProxy's crt-list, so that the list names only complete files. */
  write(host: string, text: string): void {
    const file = { mode: 0o640, owner: READER };
    this.#files.write({ ...file, path: this.#path(host), text });
    const names = this.#files.list(`${this.#folder}/certificates`).filter((name) => name.endsWith('.pem'));
    const lines = names.toSorted().map((name) => {
      const served = basename(name, '.pem');
      // A crt-list line has the file, then its SNI names. Some browsers keep a URL's trailing dot in SNI.
      return `${this.#files.at(`${this.#folder}/certificates/${name}`)} ${served} ${served}.\n`;
    });
    this.#files.write({ ...file, path: `${this.#folder}/certificates.list`, text: lines.join('') });
  }

  /** Writes the CA certificate with which the router verifies TLS services. */
  writeAuthority(text: string): void {
    this.#files.write({ path: `${this.#folder}/services-ca.crt`, text });
  }

  #path = (host: string): string => `${this.#folder}/certificates/${host}.pem`;
}
