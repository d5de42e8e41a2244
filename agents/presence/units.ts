import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { RESERVED_VARIABLE_PREFIX } from '../../domain/services/spec/attributes.ts';
import { NODE_CREDENTIALS_DIR } from '../../domain/services/spec/credentials.ts';
import { NODE_SECRETS_DIR } from '../../domain/services/spec/secrets.ts';
import { unitTemplatePath, UNIT_LABEL, unitName } from '../../domain/services/kubernetes/unit.ts';
import type { MachineFiles } from '../host/files.ts';
import type { Pod } from '../host/pods.ts';
import { podRegistrationOf, type PodRegistration } from './pod.ts';

const run = promisify(execFile);

/** Folder for systemd drop-ins. It is cleared on reboot, like the pod network namespaces that they refer to. */
const SYSTEMD = '/run/systemd/system';
const DROP_IN_FOLDER = /^(.+@\d+\.service)\.d$/;
const RETRY_MS = 2_000;

interface Instance extends PodRegistration {
  readonly pod: Pod;
}

/** Runs services that are systemd units. Each runs in the network namespace of a placeholder pod, and stops with it. */
export class SystemdServiceRunner {
  readonly #files: MachineFiles;
  readonly #node: string;
  readonly #requeue: () => void;
  /** For each unit that this process started, the uid and address of its pod. */
  readonly #started = new Map<string, string>();
  readonly #busy = new Set<string>();
  readonly #lastLogged = new Map<string, string>();

  /** @param again called when the units should be reconciled again */
  constructor(files: MachineFiles, node: string, again: () => void) {
    this.#files = files;
    this.#node = node;
    this.#requeue = again;
  }

  /** @param pods all service pods on this node */
  reconcile(pods: readonly Pod[]): void {
    const wanted = new Map(pods.flatMap(instanceOf));
    const existing = this.#files.list(SYSTEMD).flatMap((name) => {
      const unit = DROP_IN_FOLDER.exec(name)?.[1];
      return unit !== undefined && this.#dropIn(unit) !== undefined ? [unit] : [];
    });
    for (const unit of new Set([...existing, ...wanted.keys()])) {
      const instance = wanted.get(unit);
      const isUpToDate = instance !== undefined && this.#started.get(unit) === keyOf(instance);
      // Not awaited, so a unit that stops slowly does not delay the others.
      if (!isUpToDate && !this.#busy.has(unit)) void this.#change(unit, instance);
    }
  }

  async #change(unit: string, instance: Instance | undefined): Promise<void> {
    this.#busy.add(unit);
    let pause = 0;
    try {
      await this.#reconcileUnit(unit, instance);
      this.#lastLogged.delete(unit);
    } catch (error) {
      const message = `cannot ${instance ? 'start' : 'stop'} ${unit}: ${(error as Error).message}`;
      if (this.#lastLogged.get(unit) !== message) console.error(message);
      this.#lastLogged.set(unit, message);
      pause = RETRY_MS;
    }
    this.#busy.delete(unit);
    setTimeout(this.#requeue, pause).unref();
  }

  /** Starts, replaces or stops a unit. A unit that already runs for the same pod survives an agent restart. */
  async #reconcileUnit(unit: string, instance: Instance | undefined): Promise<void> {
    const path = `${SYSTEMD}/${unit}.d`;
    const text = instance && (await this.#renderDropIn(instance));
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

  /** Renders the drop-in that configures the template unit for this instance. */
  async #renderDropIn({ service, number, address, pod }: Instance): Promise<string> {
    if (this.#files.read(unitTemplatePath(service)) === undefined)
      throw new Error(`the image of this machine has no ${unitTemplatePath(service)}`);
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
      ...Object.entries(about).map(
        ([name, value]) => `Environment=${RESERVED_VARIABLE_PREFIX}${name}=${value}`,
      ),
      '# It sees nothing that is kept here for others, also as root, which is why that may not do everything.',
      'CapabilityBoundingSet=~CAP_SYS_ADMIN CAP_SYS_PTRACE CAP_SYS_MODULE CAP_SYS_RAWIO CAP_MKNOD',
      'InaccessiblePaths=-/run/containerd -/var/lib/kubelet -/etc/kubernetes -/var/lib/containerd',
      'TemporaryFileSystem=/run/zonewright:ro /var/lib/zonewright:ro /etc/zonewright:ro',
      ...bindMountsOf(pod).map((paths) => `BindReadOnlyPaths=${paths}`),
      '',
    ].join('\n');
  }

  /**
   * Returns the path of a pod's network namespace, read from the pod's sandbox (pause) container. containerd also lists
   * sandboxes that the kubelet has since replaced; they are skipped because their namespace file no longer exists.
   */
  async #networkOf(uid: string): Promise<string> {
    const ctr = (...args: string[]) => run('ctr', ['--namespace', 'k8s.io', 'containers', ...args]);
    const sandboxFilter = `labels."io.kubernetes.pod.uid"=="${uid}",labels."io.cri-containerd.kind"==sandbox`;
    const { stdout } = await ctr('ls', '--quiet', sandboxFilter);
    for (const id of stdout.split('\n').filter((line) => line !== '')) {
      const [, path] = /"path":\s*"([^"]+\/netns\/[^"]+)"/.exec((await ctr('info', id)).stdout) ?? [];
      if (path !== undefined && existsSync(this.#files.at(path))) return path;
    }
    throw new Error(`containerd has no network namespace for pod ${uid}`);
  }
}

/** Returns the systemd unit and instance that a placeholder pod represents; empty if it has no IP or is terminating. */
function instanceOf(pod: Pod): [unit: string, instance: Instance][] {
  const { labels, deletionTimestamp } = pod.metadata;
  if (labels[UNIT_LABEL] === undefined || deletionTimestamp !== undefined) return [];
  const about = podRegistrationOf(pod);
  return typeof about === 'string' ? [] : [[unitName(about.service, about.number), { ...about, pod }]];
}

/** Matches a path without systemd syntax, which is safe to use as a bind mount in a unit file. */
const PLAIN = /^[\w./-]+$/;
const isAllowedSource = (path: string): boolean =>
  PLAIN.test(path) &&
  !path.includes('..') &&
  [NODE_CREDENTIALS_DIR, NODE_SECRETS_DIR].some((one) => path.startsWith(`${one}/`));

/** The pod's credential and secret mounts as `source:target`. The sources exist once the pod has an address. */
const bindMountsOf = ({ spec }: Pod): string[] =>
  spec.containers.flatMap(({ volumeMounts }) =>
    volumeMounts.flatMap(({ name, mountPath }) => {
      const { path } = spec.volumes.find((one) => one.name === name)?.hostPath ?? {};
      return path !== undefined && isAllowedSource(path) && PLAIN.test(mountPath)
        ? [`${path}:${mountPath}`]
        : [];
    }),
  );

const keyOf = ({ pod, address }: Instance): string => `${pod.metadata.uid} ${address}`;
