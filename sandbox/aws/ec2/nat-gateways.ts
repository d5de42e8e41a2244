/**
 * Tracks NAT gateway states and addresses. The emulator's gateways are available instantly and have addresses outside
 * their subnet.
 * https://docs.aws.amazon.com/vpc/latest/userguide/nat-gateway-troubleshooting.html
 */
import { isXmlObject, type XmlValue } from '../proxy/xml.ts';
import type { NatGatewayState } from './network-records.ts';

export interface NatRecord {
  readonly id: string;
  readonly interfaceId: string;
  readonly privateIp: string;
  /** The private address that the emulator assigned. */
  readonly emulatorIp: string;
  readonly failure?: { readonly code: string; readonly message: string };
  state: 'pending' | 'failed' | 'available' | 'deleting' | 'deleted';
  deletedAt?: number;
}

export class NatGateways {
  readonly #records = new Map<string, NatRecord>();

  add(record: NatRecord): void {
    this.#records.set(record.id, record);
  }

  get(id: string): NatRecord | undefined {
    return this.#records.get(id);
  }

  get all(): readonly NatRecord[] {
    return [...this.#records.values()];
  }

  stateOf(id: string): NatGatewayState | undefined {
    return this.#records.get(id);
  }

  /** Replaces the NAT gateway addresses that the emulator chose with the sandbox's addresses in a response. */
  correct<T extends XmlValue>(value: T): T {
    const addresses = new Map(this.all.map((record) => [record.emulatorIp, record.privateIp]));
    return addresses.size === 0 ? value : (replaceTexts(value, addresses) as T);
  }
}

function replaceTexts(value: XmlValue, texts: ReadonlyMap<string, string>): XmlValue {
  if (typeof value === 'string') return texts.get(value) ?? value;
  if (Array.isArray(value)) return value.map((each: XmlValue) => replaceTexts(each, texts));
  if (!isXmlObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, replaceTexts(each, texts)]));
}
