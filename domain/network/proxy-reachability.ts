/** What a border needs to reach the zone proxy. The plan, `doctor` and the probe give the same advice. */
import { cidrContains, parseCidr } from './cidr.ts';
import { splitHostPort } from './host-port.ts';

/** Unspecified, private (RFC 1918), shared (RFC 6598), loopback and link-local addresses. */
const NOT_ON_THE_INTERNET = [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
];

export const isPublicIpv4 = (address: string): boolean =>
  !NOT_ON_THE_INTERNET.some((range) => cidrContains(parseCidr(range), parseCidr(`${address}/32`)));

export const firewallRuleFor = (address: string): string =>
  `allow inbound TCP port ${splitHostPort(address).port} from 0.0.0.0/0, because a border's address is not known in advance`;

export const HOW_TO_SKIP_REACHABILITY =
  'If only borders can reach the proxy, set "zoneProxy.checkReachability: false" in the context';
