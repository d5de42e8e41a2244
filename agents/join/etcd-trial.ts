/**
 * A newer minor version of etcd upgrades the data of a single member as soon as it starts, and the previous image cannot
 * read that. So the only director first runs etcd and its API server on a copy, which it then discards. If they do not come
 * up, the etcd volume is unchanged. No write is lost with the copy, because that API server listens only on localhost.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { API_SERVER_FLAGS_VARIABLE } from '../../domain/machines/api-server.ts';
import { commandOfUnit } from '../host/systemd.ts';
import type { JoinDependencies } from './machine.ts';

const ETCD = 'etcd.service';
const API_SERVER = 'kube-apiserver.service';
const DATA = '/var/lib/etcd/member';
/** On the root volume, so that a terminated machine leaves nothing behind. */
const COPY = '/var/lib/etcd-trial';
/** The minor version that has served the data. It saves reading the whole database at each replacement. */
const SERVED_BY = '/var/lib/etcd/served-by';
/** A reboot empties `/run`. */
const FLAGS = '/run/zonewright-etcd-trial.env';
const dropInOf = (unit: string): string => `/run/systemd/system/${unit}.d/zonewright-trial.conf`;

/** @param waitForHealth returns once the units are active and etcd and the API server are ready, or throws */
export async function tryNewerEtcdOnCopy(
  machine: JoinDependencies,
  config: MachineConfig,
  waitForHealth: (units: readonly string[]) => Promise<void>,
): Promise<void> {
  if (machine.files.read(FLAGS) !== undefined) await endTrial(machine);
  if (!inheritsOnlyMember(machine, config) || !(await needsTrial(machine))) return;
  await machine.report.detail("trying the new version of etcd on a copy of etcd's data");
  try {
    await startTrial(machine);
    await waitForHealth([ETCD, API_SERVER]);
  } finally {
    await endTrial(machine);
  }
}

/** Call this once the machine is healthy. */
export async function recordEtcdVersion(
  machine: JoinDependencies,
  { cluster }: MachineConfig,
): Promise<void> {
  const version = cluster.etcd.ownVolume === true ? await versionOfImage(machine) : undefined;
  if (version !== undefined) machine.files.write({ path: SERVED_BY, text: version, owner: 'etcd' });
}

/** A member with peers must never run on a copy, because it would forget its votes. Its cluster upgrades only once all have. */
const inheritsOnlyMember = ({ files }: JoinDependencies, { cluster: { etcd } }: MachineConfig): boolean =>
  etcd.ownVolume === true &&
  etcd.initialState === 'existing' &&
  etcd.restore === undefined &&
  !etcd.initialCluster.includes(',') &&
  existsSync(files.at(DATA));

async function needsTrial(machine: JoinDependencies): Promise<boolean> {
  const { files, systemd, readUnitCommand = commandOfUnit } = machine;
  const version = await versionOfImage(machine);
  if (version === undefined || files.read(SERVED_BY) === version) return false;
  // An earlier attempt of this join has started etcd on the volume.
  const [state = ''] = await systemd.states([ETCD]);
  if (state.startsWith('activ')) return false;
  // Without the variable, clients could write to the copy.
  if (!(await readUnitCommand(API_SERVER)).includes(`$${API_SERVER_FLAGS_VARIABLE}`)) return false;
  // Before 3.6, a database does not name its version.
  const database = files.at(`${DATA}/member/snap/db`);
  const status = await runEtcdutl(machine, 'snapshot', 'status', database, '--write-out=json');
  return /"version":"(\d+\.\d+)/.exec(status)?.[1] !== version;
}

const versionOfImage = async (machine: JoinDependencies): Promise<string | undefined> =>
  /version: (\d+\.\d+)/.exec(await runEtcdutl(machine, 'version'))?.[1];

/** Returns no output if it fails: an image need not have etcdutl. */
const runEtcdutl = (
  { etcdutl = '/usr/local/bin/etcdutl' }: JoinDependencies,
  ...args: string[]
): Promise<string> =>
  promisify(execFile)(etcdutl, args).then(
    ({ stdout }) => stdout,
    () => '',
  );

async function startTrial({ files, systemd }: JoinDependencies): Promise<void> {
  const variables = files.read('/etc/zonewright/cluster.env') ?? '';
  const flags = new RegExp(`^${API_SERVER_FLAGS_VARIABLE}=(.*)$`, 'm').exec(variables)?.[1] ?? '';
  files.write({ path: FLAGS, text: `${API_SERVER_FLAGS_VARIABLE}=${flags} --bind-address=127.0.0.1\n` });
  files.write({ path: dropInOf(API_SERVER), text: `[Service]\nEnvironmentFile=${FLAGS}\n` });
  files.write({ path: dropInOf(ETCD), text: `[Service]\nBindPaths=${COPY}:${DATA}\n` });
  files.remove(COPY);
  await cp(files.at(DATA), files.at(COPY), { recursive: true });
  files.chownRecursive(COPY, 'etcd');
  await systemd.reload();
  await systemd.restart([ETCD, API_SERVER]);
}

/** `FLAGS` goes last, so that the next attempt finishes this if it is interrupted. */
async function endTrial({ files, systemd }: JoinDependencies): Promise<void> {
  // An API server takes long to stop without etcd.
  for (const unit of [API_SERVER, ETCD]) await systemd.stop([unit]);
  for (const unit of [API_SERVER, ETCD]) files.remove(dropInOf(unit));
  await systemd.reload();
  files.remove(COPY);
  files.remove(FLAGS);
}
