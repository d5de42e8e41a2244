/** What a zone whose first director is a host outside EC2 (the genesis host) cannot be or do. */
import { InvalidInput, ZonewrightError, type InputIssue } from '../../errors.ts';
import { isEqualJson } from '../../hash.ts';
import { GENESIS_DIRECTOR, type GenesisHost } from '../../hosts.ts';
import { cidrContains, parseCidr } from '../../network/cidr.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import { planGenesisHost, zoneLayoutWithMachines } from '../../zone/layout/layout.ts';
import { machineConfig } from '../../zone/layout/machine-config.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';

/** The parts of a zone manifest that these checks read. */
interface Zone {
  readonly zone: string;
  readonly spec: ZoneSpec;
  readonly imageId: string;
  readonly facts?: ZoneFacts | undefined;
}

/**
 * Checks that a new zone can start on a genesis host.
 *
 * @param file the name of the spec's source, for error messages
 * @throws {InvalidInput}
 */
export function assertSpecAllowsGenesis(
  { hosts, director, api }: ZoneSpec,
  { address }: Pick<GenesisHost, 'address'>,
  file: string,
): void {
  const issues: InputIssue[] = [];
  if (hosts === undefined || !cidrContains(parseCidr(hosts.cidr), parseCidr(`${address}/32`))) {
    const expected = `a range that contains ${address}, the address of the genesis host`;
    issues.push({ path: 'hosts.cidr', value: hosts?.cidr, expected });
  }
  if (director.count !== 1) {
    const expected = '1, the genesis host; add EC2 directors afterwards with "zonewright zone update"';
    issues.push({ path: 'director.count', value: director.count, expected });
  }
  if (api?.by === 'load-balancer') {
    const expected = '"dns", because the load balancer does not reach a genesis host';
    issues.push({ path: 'api.by', value: api.by, expected });
  }
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

const replaceCommand = (zone: string): string => `"zonewright node replace ${zone} ${GENESIS_DIRECTOR.name}"`;

/** @throws {ZonewrightError} `Conflict` if an update would give the genesis host another image or configuration */
export function assertUpdateLeavesGenesisHost(manifest: Zone, wanted: Pick<Zone, 'spec' | 'imageId'>): void {
  const { zone, facts } = manifest;
  const genesis = facts?.genesis;
  if (facts === undefined || genesis === undefined) return;
  const configFor = (spec: ZoneSpec) =>
    machineConfig(zoneLayoutWithMachines(spec, facts, []), planGenesisHost(spec, genesis));
  const isSameImage = wanted.imageId === manifest.imageId;
  if (isSameImage && isEqualJson(configFor(manifest.spec), configFor(wanted.spec))) return;
  throw new ZonewrightError(
    'Conflict',
    `Cannot change the ${isSameImage ? "directors' settings" : 'image'} of zone "${zone}": zonewright cannot reinstall ${GENESIS_DIRECTOR.name}, the genesis host at ${genesis.address}; first replace it by an EC2 director with ${replaceCommand(zone)}`,
  );
}

/** @throws {ZonewrightError} `Conflict` if the zone has a genesis host, because a restore must stop the old directors */
export function assertRestoreHasNoGenesisHost({ zone, facts }: Zone): void {
  if (facts?.genesis === undefined) return;
  const { name } = GENESIS_DIRECTOR;
  throw new ZonewrightError(
    'Conflict',
    `Cannot restore zone "${zone}": zonewright cannot stop ${name}, the genesis host at ${facts.genesis.address}; if etcd works, first replace the host with ${replaceCommand(zone)}; otherwise switch it off and run "zonewright node remove ${zone} ${name} --force --last"`,
  );
}
