/**
 * Sets up a control plane on a blank machine, with those phases of `kubeadm init` that only write files. The other phases
 * would overwrite the restored settings of the kubelet, kube-proxy and CoreDNS.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, globSync, readFileSync, rmSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { reasonOf } from '../../domain/failures/failure.ts';
import {
  ISSUED_CERTIFICATES,
  KUBECONFIGS,
  withBackedUpSettings,
  type BlankMachine,
} from '../../domain/kubeadm/blank-machine.ts';
import type { EtcdMember } from '../../domain/kubeadm/static-pods.ts';
import { moveDurably, syncToDisk, writeDurably } from './files.ts';
import { runProgram } from './programs.ts';
import type { ControlPlane } from './steps.ts';
import {
  KUBERNETES,
  MANIFESTS,
  manifestsIn,
  OWN_FOLDER,
  startKubelet,
  stopEtcd,
  stopKubeletAndApiServer,
} from './surviving-node.ts';

/** kubeadm writes these when it sets up any node, and `kubeadm reset` deletes them. */
export const KUBELET_FILES = ['/var/lib/kubelet/config.yaml', '/var/lib/kubelet/kubeadm-flags.env'];
const CONFIGURATION = `${OWN_FOLDER}/kubeadm.yaml`;

/** This machine's address on the route to another address. Connecting a UDP socket sends nothing. */
export async function localAddressTowards(address: string): Promise<string> {
  const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
  try {
    socket.connect(6443, address);
    await once(socket, 'connect');
    return socket.address().address;
  } finally {
    socket.close();
  }
}

export const runKubeadmPhase = (...words: string[]): Promise<string> =>
  runProgram('kubeadm', 'init', 'phase', ...words, `--config=${CONFIGURATION}`);

export class BlankControlPlane implements ControlPlane {
  readonly #machine: BlankMachine;
  readonly #member: EtcdMember;
  readonly #report: (line: string) => void;
  /** Has the files that the user put back, and that kubeadm writes again. */
  readonly #saved: string;
  readonly #marks: { readonly isSaved: string; readonly isSetUp: string };

  constructor(machine: BlankMachine, member: EtcdMember, id: string, report: (line: string) => void) {
    this.#machine = machine;
    this.#member = member;
    this.#report = report;
    const folder = join(OWN_FOLDER, id);
    this.#saved = join(folder, 'saved');
    this.#marks = { isSaved: join(folder, 'is-saved'), isSetUp: join(folder, 'is-set-up') };
  }

  stopApiServer = (): Promise<void> => stopKubeletAndApiServer();
  stopEtcd = (): Promise<void> => stopEtcd(this.#member);

  #writtenFiles = (): string[] =>
    [
      ...ISSUED_CERTIFICATES.map((name) => join(this.#machine.pkiFolder, name)),
      ...KUBECONFIGS,
      ...manifestsIn(MANIFESTS).map(({ file }) => file),
    ].filter((file) => existsSync(file));

  async startRestored(): Promise<void> {
    if (existsSync(this.#marks.isSetUp)) return startKubelet();
    await this.stopApiServer();
    await this.stopEtcd();
    if (!existsSync(this.#marks.isSaved)) {
      for (const file of this.#writtenFiles()) moveDurably(file, join(this.#saved, file));
      writeDurably(this.#marks.isSaved, '');
    }
    // A power cut can have left some of them empty.
    for (const file of this.#writtenFiles()) rmSync(file);
    await this.#setUp();
    for (const path of [...globSync(`${KUBERNETES}/**`), ...KUBELET_FILES]) syncToDisk(path);
    writeDurably(this.#marks.isSetUp, '');
  }

  async #setUp(): Promise<void> {
    writeDurably(CONFIGURATION, this.#machine.configuration);
    this.#report("running kubeadm's preflight checks, which pull the images");
    // The user of `kubeadm init` could ignore these errors too. The last check shows whether they matter.
    await runKubeadmPhase('preflight', '--ignore-preflight-errors=all').then(
      (output) =>
        output.match(/\[WARNING (?!DirAvailable).*/g)?.map((line) => this.#report(`kubeadm: ${line}`)),
      (error: unknown) => this.#report(`warning: ${reasonOf(error)}`),
    );
    this.#report('writing the certificates and the static pods');
    for (const phase of ['certs all', 'kubeconfig all', 'etcd local', 'control-plane all'])
      await runKubeadmPhase(...phase.split(' '));
    for (const { file, component } of manifestsIn(MANIFESTS)) {
      const pod = this.#machine.pods[component];
      if (pod) writeDurably(file, withBackedUpSettings(readFileSync(file, 'utf8'), pod));
    }
    await runKubeadmPhase('kubelet-start');
  }

  /** Makes the machine blank again. */
  startPrevious(): Promise<void> {
    if (existsSync(this.#marks.isSaved))
      for (const file of [
        ...KUBELET_FILES,
        ...this.#writtenFiles(),
        this.#marks.isSetUp,
        this.#marks.isSaved,
      ])
        rmSync(file, { force: true });
    for (const one of globSync(`${this.#saved}/**`, { withFileTypes: true }).filter((entry) =>
      entry.isFile(),
    )) {
      const file = join(one.parentPath, one.name);
      moveDurably(file, file.slice(this.#saved.length));
    }
    return Promise.resolve();
  }
}
