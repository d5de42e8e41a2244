/** Hosted zones, their records, delegation sets and changes. */
import { randomInt } from 'node:crypto';
import { isIPv4 } from 'node:net';
import { cidrContains } from '../../network/addresses.ts';
import type { SandboxAddresses } from '../../network/model.ts';
import { AwsError } from '../proxy/call.ts';

export interface RecordSet {
  /** The record's DNS name in lower case with a trailing dot, as Route 53 shows it. */
  readonly name: string;
  readonly type: string;
  /** Set for weighted records. The identifier distinguishes record sets with the same name and type. */
  readonly weighted?: {
    readonly identifier: string;
    readonly weight: number;
    /** The id of the record's health check. A record without one counts as healthy. */
    readonly healthCheckId?: string;
  };
  readonly ttl?: number;
  readonly values: readonly string[];
  readonly alias?: { readonly zoneId: string; readonly name: string; readonly evaluateHealth: boolean };
}

export interface DelegationSet {
  readonly id: string;
  readonly callerReference?: string;
  readonly reusable: boolean;
  /** Host names, in the order of `addresses`. */
  readonly nameServers: readonly string[];
  readonly addresses: readonly string[];
}

export interface HostedZone {
  readonly id: string;
  readonly name: string;
  readonly callerReference: string;
  readonly vpc?: { readonly id: string; readonly region: string };
  comment: string;
  readonly delegationSet: DelegationSet;
  records: readonly RecordSet[];
  tags: Record<string, string>;
  /** The SOA serial that the name servers publish. Increases with each change. */
  serial: number;
}

export interface Route53Change {
  readonly id: string;
  readonly submittedAt: Date;
  readonly comment: string;
}

export interface HealthCheck {
  readonly id: string;
  readonly callerReference: string;
  readonly domain: string;
  readonly port: number;
  readonly intervalSeconds: number;
  /** Number of consecutive probes needed to change the health state. */
  readonly threshold: number;
  readonly tags: Record<string, string>;
  isHealthy: boolean;
  /** Number of consecutive probes that contradicted `isHealthy`. */
  against: number;
}

const TOP_LEVELS = ['com', 'net', 'org', 'co.uk'];
/** Maximum number of delegation sets. Each takes four addresses of a /24, whose first four are not used. */
const MAX_SETS = 63;

export class Route53Store {
  readonly zones = new Map<string, HostedZone>();
  readonly sets = new Map<string, DelegationSet>();
  readonly changes = new Map<string, Route53Change>();
  /** Keyed by caller reference. Null marks a deleted health check. */
  readonly healthChecks = new Map<string, HealthCheck | null>();
  /** Load balancer DNS name → address, for alias records. */
  readonly balancers = new Map<string, string>();
  readonly #addresses: SandboxAddresses;

  constructor(addresses: SandboxAddresses) {
    this.#addresses = addresses;
  }

  /** Whether an address is loopback or on the sandbox's internet. Packets for any other would leave the host. */
  isLocalAddress(address: string): boolean {
    const { elasticCidr, nameServerCidr } = this.#addresses;
    const blocks = [elasticCidr, nameServerCidr, '127.0.0.0/8'];
    return isIPv4(address) && blocks.some((block) => cidrContains(block, `${address}/32`));
  }

  /** Creates a delegation set with four dedicated name servers. */
  createDelegationSet(callerReference: string | undefined): DelegationSet {
    const taken = new Set([...this.sets.values()].map((set) => set.addresses[0]));
    const prefix = this.#addresses.nameServerCidr.replace(/\.\d+\/\d+$/, '');
    for (let index = 1; index <= MAX_SETS; index++) {
      if (taken.has(`${prefix}.${index * 4}`)) continue;
      const numbers = TOP_LEVELS.map((_, i) => index * 4 + i);
      const set: DelegationSet = {
        id: newRoute53Id('N'),
        reusable: callerReference !== undefined,
        ...(callerReference === undefined ? {} : { callerReference }),
        nameServers: numbers.map((number, i) => `ns-${number}.sandbox-dns.${TOP_LEVELS[i]}`),
        addresses: numbers.map((number) => `${prefix}.${number}`),
      };
      this.sets.set(set.id, set);
      return set;
    }
    throw new AwsError('LimitsExceeded', `The sandbox has name servers for ${MAX_SETS} delegation sets only`);
  }

  /** The hosted zones as the name servers serve them, with load balancer aliases resolved to addresses. */
  served(): HostedZone[] {
    const resolveAlias = (record: RecordSet): RecordSet => {
      const address = this.balancers.get(record.alias?.name ?? '');
      return address === undefined
        ? record
        : { name: record.name, type: record.type, ttl: 60, values: [address] };
    };
    return [...this.zones.values()].map((zone) => ({ ...zone, records: zone.records.map(resolveAlias) }));
  }

  zone(id: string): HostedZone {
    const zone = this.zones.get(id);
    if (zone === undefined)
      throw new AwsError('NoSuchHostedZone', `No hosted zone found with ID: ${id}`, 404);
    return zone;
  }

  set(id: string): DelegationSet {
    const set = this.sets.get(id);
    if (set?.reusable === true) return set;
    throw new AwsError('NoSuchDelegationSet', `The specified delegation set does not exist: ${id}`);
  }

  change(id: string): Route53Change {
    const change = this.changes.get(id);
    if (change === undefined)
      throw new AwsError('NoSuchChange', `Could not find resource with ID: ${id}`, 404);
    return change;
  }

  submitChange(comment: string): Route53Change {
    const change = { id: newRoute53Id('C'), submittedAt: new Date(), comment };
    this.changes.set(change.id, change);
    return change;
  }
}

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';
export const newRoute53Id = (prefix: string): string =>
  prefix + Array.from({ length: 20 }, () => LETTERS[randomInt(LETTERS.length)]).join('');

/** The NS and SOA records of a new hosted zone. */
export function apexRecords(name: string, set: DelegationSet): RecordSet[] {
  const soa = `${set.nameServers[0]}. awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400`;
  return [
    { name, type: 'NS', ttl: 172_800, values: set.nameServers.map((server) => `${server}.`) },
    { name, type: 'SOA', ttl: 900, values: [soa] },
  ];
}
