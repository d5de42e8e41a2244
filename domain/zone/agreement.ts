import { overlaps, parseCidr } from '../network/cidr.ts';
import { nodePodRanges, slotsOf, zoneCidr } from './addresses.ts';

/** The fields of a zone's specification that must agree with each other. */
interface Fields {
  readonly environment: { readonly index: number };
  readonly zone: number;
  readonly network: { readonly cidr?: string | undefined };
  readonly region: string;
  readonly availabilityZones: readonly string[];
  readonly kubernetes: { readonly podCidr: string; readonly serviceCidr: string };
  readonly workers: readonly { readonly count: number }[];
  readonly border: { readonly publicPorts: readonly number[] };
  readonly hosts?: { readonly cidr: string } | undefined;
  readonly https?: object | undefined;
  readonly signIn?: object | undefined;
  readonly monitoring?: boolean | undefined;
  readonly alerts?: readonly unknown[] | undefined;
}

export interface Disagreement {
  readonly path: readonly PropertyKey[];
  /** What was expected. */
  readonly message: string;
}

/** What must agree, and the fields that it is about. */
const RULES: readonly (readonly [
  needs: readonly (keyof Fields)[],
  find: (fields: Fields) => Disagreement[],
])[] = [
  [['region', 'availabilityZones'], availabilityZoneProblems],
  [['environment', 'zone', 'network', 'kubernetes'], rangeProblems],
  [['workers', 'network', 'kubernetes'], workerProblems],
  [['environment', 'zone', 'network', 'kubernetes', 'hosts'], hostProblems],
  [['border', 'https'], httpsProblems],
  [['https', 'signIn'], signInProblems],
  [['monitoring', 'alerts'], alertsProblems],
];

/** What is wrong between fields, as far as each is right by itself: `wrong` has the others. */
export const disagreements = (fields: Fields, wrong: ReadonlySet<PropertyKey>): Disagreement[] =>
  RULES.filter(([needs]) => !needs.some((field) => wrong.has(field))).flatMap(([, find]) => find(fields));

function availabilityZoneProblems({ region, availabilityZones }: Fields): Disagreement[] {
  return availabilityZones.flatMap((name, at) => {
    const path = ['availabilityZones', at];
    if (!new RegExp(`^${region}[a-z]$`).test(name)) {
      return [{ path, message: `an availability zone of ${region}: ${region}a, ${region}b, …` }];
    }
    return availabilityZones.indexOf(name) === at ? [] : [{ path, message: 'three different ones' }];
  });
}

function rangeProblems({ environment, zone, network, kubernetes }: Fields): Disagreement[] {
  const vpcCidr = network.cidr ?? zoneCidr(environment.index, zone);
  const pods = parseCidr(kubernetes.podCidr);
  const services = parseCidr(kubernetes.serviceCidr);
  const vpc = parseCidr(vpcCidr);
  const clashes: [clash: boolean, field: string, other: string][] = [
    [overlaps(pods, vpc), 'podCidr', `the zone's own ${vpcCidr}`],
    [overlaps(services, vpc), 'serviceCidr', `the zone's own ${vpcCidr}`],
    [overlaps(pods, services), 'serviceCidr', `podCidr ${kubernetes.podCidr}`],
  ];
  return clashes
    .filter(([clash]) => clash)
    .map(([, field, other]) => ({
      path: ['kubernetes', field],
      message: `a range that does not overlap ${other}`,
    }));
}

function hostProblems({ environment, zone, network, kubernetes, hosts }: Fields): Disagreement[] {
  return [network.cidr ?? zoneCidr(environment.index, zone), kubernetes.podCidr, kubernetes.serviceCidr]
    .filter((own) => hosts !== undefined && overlaps(parseCidr(own), parseCidr(hosts.cidr)))
    .map((own) => ({
      path: ['hosts', 'cidr'],
      message: `a range that does not overlap the zone's own ${own}`,
    }));
}

/** An authority asks at port 80, and so does who does not know of HTTPS yet. */
function httpsProblems({ border: { publicPorts }, https }: Fields): Disagreement[] {
  if (https === undefined || [80, 443].every((port) => publicPorts.includes(port))) return [];
  return [{ path: ['border', 'publicPorts'], message: '80 and 443 among them, which "https" needs' }];
}

function signInProblems({ https, signIn }: Fields): Disagreement[] {
  if (signIn === undefined || https !== undefined) return [];
  return [{ path: ['signIn'], message: '"https" beside it: nobody signs in in clear' }];
}

function alertsProblems({ monitoring, alerts = [] }: Fields): Disagreement[] {
  if (alerts.length === 0 || monitoring) return [];
  return [{ path: ['alerts'], message: '"monitoring: true" beside it: nothing else knows of alerts' }];
}

function workerProblems({ workers, network, kubernetes: { podCidr } }: Fields): Disagreement[] {
  const total = workers.reduce((sum, { count }) => sum + count, 0);
  const most = slotsOf('worker', network.cidr);
  const room = nodePodRanges(podCidr);
  if (total > most)
    return [
      {
        path: ['workers'],
        message: `at most ${most} workers in all, not ${total}; "network.cidr" gives a zone more addresses`,
      },
    ];
  if (total <= room) return [];
  const message = `room for a /24 of each of ${total} workers; this has ${room}`;
  return [{ path: ['kubernetes', 'podCidr'], message }];
}
