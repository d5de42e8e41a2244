import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { OWN_VARIABLES } from '../../domain/services/spec/attributes.ts';
import { CREDENTIALS } from '../../domain/services/spec/credentials.ts';
import { SECRETS } from '../../domain/services/spec/secrets.ts';
import { templatePath, UNIT_LABEL, unitName } from '../../domain/services/kubernetes/unit.ts';
import type { MachineFiles } from '../host/files.ts';
import type { Pod } from '../host/pods.ts';
import { announcementOf, type Announcement } from './pod.ts';

const run = promisify(execFile);

/** Gone with a reboot, as the pods' networks are: the kubelet makes others, and units are started in those. */
const SYSTEMD = '/run/systemd/system';
const OURS = /^(.+@\d+\.service)\.d$/;
const AGAIN_MS = 2_000;

interface Instance extends Announcement {
  readonly pod: Pod;
}

/** Has the units run whose places the pods of this node keep, each in the network of its pod, and no others. */
export class ServiceUnits {
  readonly #files: MachineFiles;
  readonly #node: string;
  readonly #again: () => void;
  /** What each unit was started for by this process. */
  readonly #started = new Map<string, string>();
  readonly #busy = new Set<string>();
  readonly #said = new Map<string, string>();

  /** @param again called when a unit is to be looked at once more */
  constructor(files: MachineFiles, node: string, again: () => void) {
    this.#files = files;
    this.#node = node;
    this.#again = again;
  }

  /** @param pods all of this node, as the API server has them */
  keep(pods: readonly Pod[]): void {
    const wanted = new Map(pods.flatMap(instanceOf));
    const there = this.#files.list(SYSTEMD).flatMap((name) => {
      const unit = OURS.exec(name)?.[1];
      return unit !== undefined && this.#dropIn(unit) !== undefined ? [unit] : [];
    });
    for (const unit of new Set([...there, ...wanted.keys()])) {
      const instance = wanted.get(unit);
      const isRight = instance !== undefined && this.#started.get(unit) === keyOf(instance);
      // One that stops slowly keeps none of the others waiting.
      if (!isRight && !this.#busy.has(unit)) void this.#change(unit, instance);
    }
  }

  async #change(unit: string, instance: Instance | undefined): Promise<void> {
    this.#busy.add(unit);
    let pause = 0;
    try {
      await this.#bring(unit, instance);
      this.#said.delete(unit);
    } catch (error) {
      const why = `cannot ${instance ? 'start' : 'stop'} ${unit}: ${(error as Error).message}`;
      if (this.#said.get(unit) !== why) console.error(why);
      this.#said.set(unit, why);
      pause = AGAIN_MS;
    }
    this.#busy.delete(unit);
    setTimeout(this.#again, pause).unref();
  }

  /** A unit that runs for this very pod already goes on, also when the agent is another. */
  async #bring(unit: string, instance: Instance | undefined): Promise<void> {
    const path = `${SYSTEMD}/${unit}.d`;
    const text = instance && (await this.#textFor(instance));
    const before = this.#dropIn(unit);
    if (before !== undefined && before !== text) {
      this.#started.delete(unit);
      await run('systemctl', ['stop', unit]);
      this.#files.remove(path);
    }
    if (text !== undefined) this.#files.write({ path: `${path}/zonewright.conf`, text });
    if (before !== text) await run('systemctl', ['daemon-reload']);
    if (instance === undefined) return;
    await run('systemctl', ['start', '--no-block', unit]);
    this.#started.set(unit, keyOf(instance));
  }

  #dropIn = (unit: string): string | undefined => this.#files.read(`${SYSTEMD}/${unit}.d/zonewright.conf`);

  /** What the template is told of this instance. */
  async #textFor({ service, number, address, pod }: Instance): Promise<string> {
    if (this.#files.read(templatePath(service)) === undefined)
      throw new Error(`the image of this machine has no ${templatePath(service)}`);
    const about = { SERVICE: service, INSTANCE: number, NODE: this.#node, ADDRESS: address.split(':')[0] };
    return [
      '[Unit]',
      '# When the machine stops, it ends as pods do: after routers were told.',
      'Before=kubelet.service',
      'StartLimitIntervalSec=0',
      '[Service]',
      'Restart=always',
      'RestartSec=1',
      '# The credentials of the machine are none of its services’.',
      'IPAddressDeny=169.254.169.254',
      `NetworkNamespacePath=${await this.#networkOf(pod.metadata.uid)}`,
      ...Object.entries(about).map(([name, value]) => `Environment=${OWN_VARIABLES}${name}=${value}`),
      '# It sees nothing that is kept here for others, also as root, which is why that may not do everything.',
      'CapabilityBoundingSet=~CAP_SYS_ADMIN CAP_SYS_PTRACE CAP_SYS_MODULE CAP_SYS_RAWIO CAP_MKNOD',
      'InaccessiblePaths=-/run/containerd -/var/lib/kubelet -/etc/kubernetes -/var/lib/containerd',
      'TemporaryFileSystem=/run/zonewright:ro /var/lib/zonewright:ro /etc/zonewright:ro',
      ...givenTo(pod).map((paths) => `BindReadOnlyPaths=${paths}`),
      '',
    ].join('\n');
  }

  /** Containerd knows it as that of the pod's first container; one that was replaced is no longer there. */
  async #networkOf(uid: string): Promise<string> {
    const ctr = (...args: string[]) => run('ctr', ['--namespace', 'k8s.io', 'containers', ...args]);
    const first = `labels."io.kubernetes.pod.uid"=="${uid}",labels."io.cri-containerd.kind"==sandbox`;
    const { stdout } = await ctr('ls', '--quiet', first);
    for (const id of stdout.split('\n').filter((line) => line !== '')) {
      const [, path] = /"path":\s*"([^"]+\/netns\/[^"]+)"/.exec((await ctr('info', id)).stdout) ?? [];
      if (path !== undefined && existsSync(this.#files.at(path))) return path;
    }
    throw new Error(`containerd knows no network of pod ${uid}`);
  }
}

/** The instance whose place a pod keeps; none while it has no address, or once it is to go. */
function instanceOf(pod: Pod): [unit: string, instance: Instance][] {
  const { labels, deletionTimestamp } = pod.metadata;
  if (labels[UNIT_LABEL] === undefined || deletionTimestamp !== undefined) return [];
  const about = announcementOf(pod);
  return typeof about === 'string' ? [] : [[unitName(about.service, about.number), { ...about, pod }]];
}

/** Nothing that systemd would read as more than a path, and nothing else of the machine. */
const PLAIN = /^[\w./-]+$/;
const isGiven = (path: string): boolean =>
  PLAIN.test(path) &&
  !path.includes('..') &&
  [CREDENTIALS, SECRETS].some((one) => path.startsWith(`${one}/`));

/** Folders with what the node was given for it, where containers would see them. The pod has an address: they are there. */
const givenTo = ({ spec }: Pod): string[] =>
  spec.containers.flatMap(({ volumeMounts }) =>
    volumeMounts.flatMap(({ name, mountPath }) => {
      const { path } = spec.volumes.find((one) => one.name === name)?.hostPath ?? {};
      return path !== undefined && isGiven(path) && PLAIN.test(mountPath) ? [`${path}:${mountPath}`] : [];
    }),
  );

const keyOf = ({ pod, address }: Instance): string => `${pod.metadata.uid} ${address}`;
