/** Runs a discovery etcd on loopback as directors do, with machine certificates that authenticate etcd users. */
import { Etcd3 } from 'etcd3';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { createSelfSignedCa, newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { discoveryMemberHandler } from '../../activities/etcd/member-handlers.ts';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import { connectToDiscoveryEtcd, type DiscoveryAccess } from '../../agents/discovery/client.ts';
import { ensureKey, createSigningRequest } from '../../agents/host/key-pairs.ts';
import { MachineFiles } from '../../agents/host/files.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { nodeName, type MachineRole } from '../../domain/pki/facts.ts';
import { certificateProfiles, type CertificateProfile } from '../../domain/machines/certificates.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { handlerRunner, uniqueOwner } from '../activities/run-handler.ts';
import { DOMAIN, makeRoot, machineConfig, SERVICE_CIDR } from './machine-fixture.ts';

export const BORDER = 'i-0b00000000000000a';
/** Test worker nodes. Their pod CIDRs are loopback ranges, so that tests can listen on pod addresses. */
export const WORKERS = {
  a: { instanceId: 'i-0aaaaaaaaaaaaaaaa', podCidr: '127.0.1.0/24', privateIp: '172.16.0.148' },
  b: { instanceId: 'i-0bbbbbbbbbbbbbbbb', podCidr: '127.0.2.0/24', privateIp: '172.16.0.212' },
} as const;
/** The id of a machine certificate, or the profile of a service certificate. */
type CertificateRef = string | CertificateProfile;
export type WorkerName = keyof typeof WORKERS;
export const nodeOf = (name: WorkerName): string =>
  nodeName({ instanceId: WORKERS[name].instanceId, role: 'worker' });

export class TestDiscovery {
  readonly folder = mkdtempSync(join(tmpdir(), 'zonewright-discovery-'));
  readonly #machine = makeRoot(machineConfig('border'));
  readonly #sign: (role: MachineRole, instanceId: string, of: CertificateRef) => Promise<string>;
  readonly #flags: readonly string[];
  readonly endpoint: string;
  readonly #caFile: string;
  #child: ChildProcess | undefined;

  private constructor(
    endpoint: string,
    flags: (folder: string) => readonly string[],
    caFile: string,
    sign: (files: MachineFiles, role: MachineRole, instanceId: string, of: CertificateRef) => Promise<string>,
  ) {
    this.endpoint = endpoint;
    this.#caFile = caFile;
    this.#flags = flags(this.folder);
    this.#sign = (...of) => sign(this.#machine.files, ...of);
  }

  static async start(): Promise<TestDiscovery> {
    const authority = await createSelfSignedCa(authorityProfile('discovery', DOMAIN), 3650);
    const certificates = mkdtempSync(join(tmpdir(), 'zonewright-discovery-pki-'));
    const caFile = join(certificates, 'ca.crt');
    writeFileSync(caFile, authority.certificatePem);
    const sign = async (files: MachineFiles, role: MachineRole, instanceId: string, of: CertificateRef) => {
      const facts = {
        domain: DOMAIN,
        role,
        slot: 0,
        instanceId,
        privateIp: '127.0.0.1',
        serviceCidr: SERVICE_CIDR,
      };
      const profile = typeof of === 'string' ? certificateProfiles(facts).find(({ id }) => id === of)! : of;
      const { id } = profile;
      const path = `/pki/${instanceId}-${id}`;
      const csrPem = createSigningRequest(await ensureKey(files, path, 'root'), id);
      const notBefore = new Date(Date.now() - 60_000);
      const text = signCsr({ csrPem, profile, authority, notBefore, serial: newSerial() });
      files.write({ path: `${path}.crt`, text });
      return files.at(path);
    };
    const client = await findFreeLocalPort();
    const peer = await findFreeLocalPort();
    const endpoint = `https://127.0.0.1:${client}`;
    let pair = '';
    const flags = (folder: string) => [
      '--name=director-0',
      `--data-dir=${folder}/member`,
      '--client-cert-auth',
      '--log-level=error',
      `--listen-client-urls=${endpoint}`,
      `--advertise-client-urls=${endpoint}`,
      `--listen-peer-urls=http://127.0.0.1:${peer}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${peer}`,
      `--initial-cluster=director-0=http://127.0.0.1:${peer}`,
      `--trusted-ca-file=${caFile}`,
      `--cert-file=${folder}/server.crt`,
      `--key-file=${folder}/server.key`,
    ];
    const discovery = new TestDiscovery(endpoint, flags, caFile, sign);
    pair = await discovery.#sign('director', 'i-0d00000000000000d', 'discovery-server');
    for (const ending of ['crt', 'key'])
      writeFileSync(`${discovery.folder}/server.${ending}`, readFileSync(`${pair}.${ending}`));
    await discovery.run();
    await discovery.#enableUsers();
    return discovery;
  }

  /** Starts etcd and waits until it accepts connections. */
  async run(): Promise<void> {
    this.#child = spawn(await obtainToolByName('etcd'), this.#flags, { stdio: 'ignore' });
    const root = await this.access('border', BORDER, 'discovery-operator');
    for (let left = 100; ; left--) {
      try {
        (await connectToDiscoveryEtcd(root, '/x')).close();
        return;
      } catch (error) {
        if (left === 0) throw error;
        await sleep(100);
      }
    }
  }

  /** Kills etcd and keeps its data. */
  async kill(): Promise<void> {
    if (this.#child === undefined || this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'exit');
  }

  async stop(): Promise<void> {
    await this.kill();
    rmSync(this.folder, { recursive: true, force: true });
    this.#machine.remove();
  }

  async access(
    role: MachineRole,
    instanceId: string,
    id: CertificateRef,
  ): Promise<DiscoveryAccess & EtcdAccess> {
    const pair = await this.#sign(role, instanceId, id);
    return {
      endpoints: [this.endpoint],
      caFile: this.#caFile,
      certFile: `${pair}.crt`,
      keyFile: `${pair}.key`,
    };
  }

  async root(): Promise<Etcd3> {
    return connectToDiscoveryEtcd(await this.access('border', BORDER, 'discovery-operator'), '/x');
  }

  /** Returns a client authenticated as a worker node's agent. */
  async worker(name: WorkerName): Promise<Etcd3> {
    const access = await this.access('worker', WORKERS[name].instanceId, 'discovery-node');
    return connectToDiscoveryEtcd(access, `/nodes/${nodeOf(name)}/agent`);
  }

  /** Returns the resource handler and inputs with which an operation grants machines access. */
  async members() {
    const handler = discoveryMemberHandler(await this.access('border', BORDER, 'discovery-operator'));
    const runner = handlerRunner('discovery-member', handler);
    const input = (plan: PlanOf<'discovery-member'>) => ({ owner: uniqueOwner(plan.machine), plan });
    return {
      runner,
      border: input({ machine: 'border-0', instanceId: BORDER, privateIp: '172.16.0.10' }),
      a: input({ machine: 'worker-0', ...WORKERS.a }),
      b: input({ machine: 'worker-1', ...WORKERS.b }),
    };
  }

  async #enableUsers(): Promise<void> {
    const root = await this.root();
    await root.auth.userAdd({ name: 'root', options: { no_password: true } });
    await root.auth.userGrantRole({ user: 'root', role: 'root' });
    await root.auth.authEnable();
    root.close();
  }
}
