import { setTimeout as sleep } from 'node:timers/promises';
import { AGENTS } from '../../domain/agents.ts';
import { LOCAL_NODE_LABEL } from '../../domain/discovery/names.ts';
import {
  MACHINE_CONFIG_PATH,
  parseMachineConfig,
  type MachineConfig,
  type MachineSoftware,
} from '../../domain/machine-config.ts';
import { authorityProfile, SERVICE_ACCOUNT_KEY } from '../../domain/pki/authorities.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { externalHostsSetting } from '../../domain/machines/host-relay.ts';
import { monitoringSetting } from '../../domain/machines/monitoring.ts';
import { networkPolicySetting } from '../../domain/machines/network-policy.ts';
import { certificateProfiles, type CertificateProfile } from '../../domain/machines/certificates.ts';
import { enabledAgents } from '../../domain/machines/agent.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { renderConfigFiles, containerdFile } from '../configs/index.ts';
import { ensureKeysAndListCertsToRequest, writeRenewalMetrics } from '../host/certificates.ts';
import type { MachineFiles } from '../host/files.ts';
import type { MachineMetadata } from '../host/metadata.ts';
import type { MachineStore } from '../host/store.ts';
import type { Systemd } from '../host/systemd.ts';
import {
  type CertificateRenewalOutcome,
  nextCertificateRenewalAt,
  ensureServiceAccountKey,
  installCertificates,
  requestCertificates,
  ROTATION_STEP_PATH,
} from './certificates.ts';
import type { JoinDependencies } from './machine.ts';
import { lastApiServerError } from './api-server-error.ts';
import { mountDisks } from './disks.ts';
import { recordEtcdVersion, tryNewerEtcdOnCopy } from './etcd-trial.ts';
import { hardenMachine } from './hardening.ts';
import { restoreEtcd } from './restore.ts';
import {
  assertApiServerCanEncrypt,
  ensureEncryptionConfiguration,
  switchToEncryptedWrites,
} from './secrets-encryption.ts';
import {
  API_SERVER_HEALTH_URL,
  CONTAINER_RUNTIME_UNITS,
  probeHealthEndpoint,
  healthCheckUrlsOf,
  unitsToRestartOnRenewal,
  systemdUnitsOf,
} from './units.ts';
import { assertApiServerTakesIssuer } from './token-issuer.ts';
import { POD_RESOLV_CONF, VPC_RESOLVER } from '../configs/resolvers.ts';
import { ingressSetting } from '../../domain/machines/ingress.ts';

export interface JoinedMachine {
  readonly config: MachineConfig;
  readonly store: MachineStore;
  readonly profiles: readonly CertificateProfile[];
}

/**
 * Joins a booted machine to its zone. Runs at every boot and keeps existing state, so a rebooted machine rejoins by
 * itself and an interrupted join resumes.
 */
export async function joinZone(machine: JoinDependencies): Promise<JoinedMachine> {
  const { files, report } = machine;
  const config = parseMachineConfig(files.read(MACHINE_CONFIG_PATH) ?? 'null');
  await report.enter('metadata');
  const facts = await machine.readFacts(config);
  bypassDhcpResolvers(files, config);
  const store = await machine.openStore(config);
  await report.openTo(store, softwareOf(config, files.read(ROTATION_STEP_PATH)));
  if (config.role === 'worker') await startContainerRuntime(machine, config, facts);
  await report.enter('hostname');
  setHostname(files, config, facts);
  await assertApiServerTakesIssuer(machine, config);
  await assertApiServerCanEncrypt(machine, config);
  await hardenMachine(machine, config);
  const renewed = await obtainCertificates(machine, config, facts, store);
  const profiles = profilesOf(config, facts);
  writeRenewalMetrics(files, 'join', profiles);
  const decryptionProfile = profiles.find(({ id }) => id === SERVICE_ACCOUNT_KEY.sealedFor);
  if (decryptionProfile) await ensureServiceAccountKey(files, store, decryptionProfile);
  const encryption =
    decryptionProfile && (await ensureEncryptionConfiguration(files, store, config, decryptionProfile));
  await report.enter('configuration');
  const changed = renderConfigFiles({
    config,
    // A border has its Elastic IP only by now.
    facts: 'ingress' in config ? await machine.readFacts(config) : facts,
    profiles,
    read: (path) => files.read(path),
    list: (folder) => files.list(folder),
  }).map((file) => files.write(file));
  await mountDisks(machine, config);
  await restoreEtcd(machine, config, facts, store);
  await report.enter('units');
  await tryNewerEtcdOnCopy(machine, config, (units) => waitForHealth(machine, config, units));
  await startUnits(machine.systemd, config, renewed, changed.includes(true));
  await report.enter('health');
  await waitForHealth(machine, config);
  await recordEtcdVersion(machine, config);
  await report.enter('ready');
  await machine.systemd.joinAgain(Math.max(0, nextCertificateRenewalAt(files, profiles) - Date.now()));
  if (encryption) await switchToEncryptedWrites(machine, store, encryption);
  return { config, store, profiles };
}

/**
 * The DHCP options of an existing VPC can name DNS servers that the zone's security groups block. A new machine uses the
 * VPC resolver until it writes its configuration.
 */
function bypassDhcpResolvers(files: MachineFiles, { cluster }: MachineConfig): void {
  if (cluster.zoneCidr !== undefined && files.read(POD_RESOLV_CONF) === undefined)
    files.write({ path: '/etc/resolv.conf', text: `nameserver ${VPC_RESOLVER}\n` });
}

/** containerd starts with its final configuration, so that it need not restart with the other units. */
function startContainerRuntime(
  { files, systemd }: JoinDependencies,
  config: MachineConfig,
  facts: MachineMetadata,
): Promise<void> {
  const hasChanged = files.write(containerdFile({ config, facts, read: (path) => files.read(path) }));
  return systemd[hasChanged ? 'restart' : 'start'](CONTAINER_RUNTIME_UNITS);
}

function softwareOf(config: MachineConfig, rotationStep: string | undefined): MachineSoftware {
  return {
    release: ZONEWRIGHT_VERSION,
    agents: ['join', ...enabledAgents(config, AGENTS).map(([name]) => name)],
    ...(rotationStep !== undefined && { rotationStep }),
  };
}

const profilesOf = (config: MachineConfig, facts: MachineMetadata) =>
  certificateProfiles({
    domain: config.domain,
    role: config.role,
    slot: config.slot,
    instanceId: facts.instanceId,
    privateIp: facts.privateIp,
    serviceCidr: config.cluster.serviceCidr,
    ...monitoringSetting(config),
    ...externalHostsSetting(config),
    ...networkPolicySetting(config.role, config),
    ...ingressSetting(config.role, config),
  });

async function obtainCertificates(
  machine: JoinDependencies,
  config: MachineConfig,
  facts: MachineMetadata,
  store: MachineStore,
): Promise<CertificateRenewalOutcome> {
  const { files, report } = machine;
  await report.enter('keys');
  const missing = await ensureKeysAndListCertsToRequest(files, config.domain, profilesOf(config, facts));
  if (missing.length === 0) return 'nothing';
  return installCertificates(
    files,
    config.domain,
    await requestCertificates(machine, store, missing),
    missing,
  );
}

const HOSTS_MARK = '# zonewright';

function setHostname(
  files: MachineFiles,
  { role, slot }: MachineConfig,
  { instanceId, privateIp }: MachineMetadata,
): void {
  const name = `${instanceId}.${role}-${slot}.zone.local`;
  files.write({ path: '/etc/hostname', text: `${name}\n` });
  files.writeInPlace('/proc/sys/kernel/hostname', name);
  const others = (files.read('/etc/hosts') ?? '127.0.0.1 localhost\n')
    .split('\n')
    .filter((line) => line !== '' && !line.endsWith(HOSTS_MARK));
  const line = `${privateIp} ${name} ${nodeName({ instanceId, role })} ${LOCAL_NODE_LABEL}.zone.local ${HOSTS_MARK}`;
  files.write({ path: '/etc/hosts', text: `${[...others, line].join('\n')}\n` });
}

/** Restarts the units whose config or certificates have changed, and starts the others. */
async function startUnits(
  systemd: Systemd,
  config: MachineConfig,
  renewed: CertificateRenewalOutcome,
  hasConfigChanged: boolean,
): Promise<void> {
  const units = systemdUnitsOf(config);
  if (units.length === 0) return;
  await systemd.enable(units);
  if (hasConfigChanged || renewed === 'authorities')
    return systemd.restart(units.filter((unit) => !CONTAINER_RUNTIME_UNITS.includes(unit)));
  await systemd.start(units);
  const needRestart = unitsToRestartOnRenewal(config);
  if (renewed === 'certificates' && needRestart.length > 0) await systemd.restart(needRestart);
}

async function waitForHealth(
  machine: JoinDependencies,
  config: MachineConfig,
  units: readonly string[] = systemdUnitsOf(config),
): Promise<void> {
  const authority = machine.files.at(authorityProfile('kubernetes', config.domain).path);
  const deadline = Date.now() + machine.healthMs;
  for (;;) {
    const states = units.length > 0 ? await machine.systemd.states(units) : [];
    const problems = units.flatMap((unit, at) =>
      states[at] === 'active' ? [] : [`${unit} is ${states[at] ?? 'unknown'}`],
    );
    const results = await Promise.all(
      healthCheckUrlsOf(config).map((url) => probeHealthEndpoint(url, authority)),
    );
    problems.push(...results.filter((result) => result !== undefined));
    if (problems.length === 0) return;
    const error =
      problems.some((one) => one.startsWith(API_SERVER_HEALTH_URL)) && (await lastApiServerError(machine));
    if (error) problems.unshift(`kube-apiserver exits with: ${error}`);
    await machine.report.detail(problems.join('; '));
    if (Date.now() > deadline) throw new Error(`The machine did not become healthy: ${problems.join('; ')}`);
    await sleep(machine.pollMs);
  }
}
