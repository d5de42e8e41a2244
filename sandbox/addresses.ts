/** Gives each sandbox on a host its own index, from which its addresses and ports are derived. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SandboxError } from './errors.ts';
import { listNetworkNamespaces } from './network/destroy.ts';
import type { SandboxAddresses } from './network/model.ts';
import { hostLinkName } from './network/names.ts';
import { readSandboxState } from './state.ts';
import { withLock } from '../toolchain/lock.ts';
import { isPortFree } from '../connections/tcp.ts';

const INDEXES = 16;
/** Light sandboxes have no network and reserve nothing. They take free ports from the block after all others. */
export const LIGHT_SANDBOX_INDEX = INDEXES;
/** Folder with one file per reserved sandbox index, holding that sandbox's state folder. A reboot clears it. */
const RESERVATIONS = '/run/zonewright';
/** Start of the sandboxes' port blocks. It is below the kernel's ephemeral port range. */
const FIRST_PORT = 21_000;
const PORTS_PER_SANDBOX = 100;

export function sandboxAddresses(index: number): SandboxAddresses {
  return {
    index,
    computer: `198.18.${index * 2}.1`,
    internet: `198.18.${index * 2}.2`,
    elasticCidr: `198.19.${index * 2}.0/24`,
    nameServerCidr: `198.19.${index * 2 + 1}.0/24`,
    resolver: `198.19.${index * 2 + 1}.253`,
  };
}

/** Reserves the lowest index that no sandbox, network or route on the host uses. @throws {SandboxError} `no-index` */
export function reserveSandboxIndex(home: string): Promise<number> {
  mkdirSync(RESERVATIONS, { recursive: true });
  return withLock(join(RESERVATIONS, 'index.lock'), async () => {
    for (let index = 0; index < INDEXES; index++) {
      if (!(await isFree(index, home))) continue;
      writeFileSync(reservation(index), home);
      return index;
    }
    throw new SandboxError(
      'no-index',
      `Cannot start a sandbox: this computer already runs the maximum of ${INDEXES}`,
    );
  });
}

/** Whether any sandbox on this host has reserved an index. */
export const isAnySandboxIndexReserved = (): boolean =>
  Array.from({ length: INDEXES }, (_, index) => holderOf(index)).some((holder) => holder !== undefined);

/** Frees the sandbox index (which determines addresses and ports) that is reserved for the state folder `home`. */
export function releaseSandboxIndex(home: string): void {
  const index = reservedSandboxIndex(home);
  if (index !== undefined) rmSync(reservation(index), { force: true });
}

/** Returns the sandbox index reserved for the state folder `home`. Works even if the state file is lost. */
export function reservedSandboxIndex(home: string): number | undefined {
  for (let index = 0; index < INDEXES; index++) {
    if (holderOf(index) === home) return index;
  }
  return undefined;
}

function holderOf(index: number): string | undefined {
  return existsSync(reservation(index)) ? readFileSync(reservation(index), 'utf8') : undefined;
}

const reservation = (index: number): string => join(RESERVATIONS, `index-${index}`);

async function isFree(index: number, home: string): Promise<boolean> {
  const holder = holderOf(index);
  // A sandbox without a state file was deleted without `sandbox down`. Check below whether its network remains.
  if (holder !== undefined && holder !== home && readSandboxState(holder)) return false;
  if (existsSync(`/sys/class/net/${hostLinkName(index)}`)) return false;
  return (await listNetworkNamespaces(index)).length === 0 && !isRouted(sandboxAddresses(index));
}

/** Whether a non-default route on the host already covers the sandbox's addresses. */
function isRouted({ computer, elasticCidr, nameServerCidr }: SandboxAddresses): boolean {
  const wanted = [computer, elasticCidr, nameServerCidr].map((block) =>
    fromDotted(block.split('/')[0] ?? block),
  );
  return readRoutes().some(
    ({ network, mask }) => mask !== 0 && wanted.some((at) => (at & mask) >>> 0 === network),
  );
}

function readRoutes(): { network: number; mask: number }[] {
  const rows = readFileSync('/proc/net/route', 'utf8').trim().split('\n').slice(1);
  return (
    rows
      .map((row) => row.split('\t'))
      // An unreachable route has no device. The guard of a sandbox that was deleted must not block its index.
      .filter(([device]) => device !== '*')
      .map((fields) => ({ network: fromKernel(fields[1]), mask: fromKernel(fields[7]) }))
  );
}

const fromDotted = (address: string): number =>
  address.split('.').reduce((sum, octet) => sum * 256 + Number(octet), 0);
/** /proc/net/route prints addresses as hexadecimal words in host byte order. */
const fromKernel = (word = '0'): number => Buffer.from(word.padStart(8, '0'), 'hex').readUInt32LE(0);

/**
 * Picks a free port for each name. With `base`, the ports are consecutive from `base`. Otherwise they come from a block
 * determined by the sandbox's index, which keeps URLs stable between runs.
 * @throws {SandboxError} `port-in-use`
 */
export async function choosePorts<Name extends string>(
  names: readonly Name[],
  index: number,
  base?: number,
): Promise<Record<Name, number>> {
  const first = base ?? FIRST_PORT + index * PORTS_PER_SANDBOX;
  const last = base === undefined ? first + PORTS_PER_SANDBOX : base + names.length;
  const free: number[] = [];
  for (let port = first; port < last && free.length < names.length; port++) {
    // The sandbox's own address does not exist yet, so this tests all addresses.
    if (await isPortFree({ host: '0.0.0.0', port }).catch(() => false)) free.push(port);
    else if (base !== undefined) throw new SandboxError('port-in-use', portInUse(port, base, names.length));
  }
  if (free.length < names.length) {
    throw new SandboxError(
      'port-in-use',
      `Cannot find ${names.length} free ports from ${first} to ${last - 1}`,
    );
  }
  return Object.fromEntries(names.map((name, i) => [name, free[i]])) as Record<Name, number>;
}

const portInUse = (port: number, base: number, count: number): string =>
  `Cannot listen on port ${port}: it is in use, expected ports ${base} to ${base + count - 1} to be free`;
