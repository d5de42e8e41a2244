/** Checks a zone file's `network.vpc` against the account. */
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { cidrsOverlap, parseCidr } from '../../domain/network/cidr.ts';
import { bakeSubnetCidrs } from '../../domain/zone/layout/addresses.ts';
import { zoneAddressesFromSpec } from '../../domain/zone/layout/layout.ts';
import { outboundGatewayOf, type ExistingVpc } from '../../domain/zone/spec/existing-vpc.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import {
  freeRangeProblem,
  gatewayProblem,
  isInsideVpc,
  issueIf,
  readUsableVpc,
  type Vpc,
  type VpcClients,
} from '../account/vpc.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { readZoneManifest } from './zone-manifests.ts';

/** @throws {InvalidInput} naming each range and gateway that a new zone cannot use */
export async function assertZoneFitsVpc(aws: VpcClients, spec: ZoneSpec, file: string): Promise<void> {
  const named = spec.network.vpc;
  if (named === undefined) return;
  const vpc = await readUsableVpc(aws, named.id, file, 'network.vpc.id');
  const issues = [
    ...rangeIssues(vpc, spec),
    ...spareRangeIssues(vpc, named),
    ...(await gatewayIssues(aws, vpc, named, spec.availabilityZones)),
    ...(await routeIssues(aws, vpc, spec)),
  ];
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

/** Checks only what an update changes, so that a change to the VPC never blocks a repair. @throws {InvalidInput} */
export async function assertUpdateFitsVpc(
  aws: VpcClients,
  { network: before }: ZoneSpec,
  spec: ZoneSpec,
  file: string,
): Promise<void> {
  const { vpc: named, routes } = spec.network;
  const hasNewSpare = named?.spareCidr !== before.vpc?.spareCidr;
  const hasNewRoutes = !isEqualJson(routes ?? [], before.routes ?? []);
  if (named === undefined || !(hasNewSpare || hasNewRoutes)) return;
  const vpc = await readUsableVpc(aws, named.id, file, 'network.vpc.id');
  const issues = [
    ...(hasNewSpare ? spareRangeIssues(vpc, named) : []),
    ...(hasNewRoutes ? await routeIssues(aws, vpc, spec) : []),
  ];
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

/** Checks a zone file whose zone may exist already. @throws {InvalidInput} */
export async function assertFileFitsVpc(
  aws: AwsClients,
  bucket: string,
  spec: ZoneSpec,
  file: string,
): Promise<void> {
  if (spec.network.vpc === undefined) return;
  const manifest = await readZoneManifest(aws, bucket, zoneName(spec.zone));
  if (manifest === undefined || manifest.state === 'destroyed') await assertZoneFitsVpc(aws, spec, file);
  else await assertUpdateFitsVpc(aws, manifest.spec, spec, file);
}

function rangeIssues(vpc: Vpc, spec: ZoneSpec): InputIssue[] {
  const addresses = zoneAddressesFromSpec(spec);
  // The bake of this zone's image may be running already.
  const occupied = freeRangeProblem(
    vpc,
    addresses.vpcCidr,
    ({ cidr, operation }) => operation !== undefined && bakeSubnetCidrs(addresses).includes(cidr),
  );
  return [
    ...issueIf('network.cidr', addresses.vpcCidr, occupied),
    ...(['podCidr', 'serviceCidr'] as const).flatMap((key) => {
      const clash = vpc.ranges.find((range) => cidrsOverlap(parseCidr(range), parseCidr(addresses[key])));
      return issueIf(
        `kubernetes.${key}`,
        addresses[key],
        clash && `a range that does not overlap ${clash} of ${vpc.id}`,
      );
    }),
  ];
}

/** Another zone may be in the spare range, as the old zone is during an upgrade. */
const spareRangeIssues = (vpc: Vpc, { spareCidr }: ExistingVpc): InputIssue[] =>
  issueIf(
    'network.vpc.spareCidr',
    spareCidr,
    spareCidr && freeRangeProblem(vpc, spareCidr, ({ operation }) => operation !== undefined),
  );

async function gatewayIssues(
  aws: VpcClients,
  vpc: Vpc,
  named: ExistingVpc,
  availabilityZones: readonly string[],
): Promise<InputIssue[]> {
  const { internetGateway } = named;
  const issues = issueIf(
    'network.vpc.internetGateway',
    internetGateway,
    await gatewayProblem(aws, vpc, internetGateway, availabilityZones),
  );
  for (const [id, served] of Map.groupBy(availabilityZones, (_, at) => outboundGatewayOf(named, at)))
    issues.push(...issueIf('network.vpc.outbound', id, id && (await gatewayProblem(aws, vpc, id, served))));
  return issues;
}

async function routeIssues(aws: VpcClients, vpc: Vpc, spec: ZoneSpec): Promise<InputIssue[]> {
  const issues: InputIssue[] = [];
  for (const [at, { cidr, transitGateway = '' }] of (spec.network.routes ?? []).entries()) {
    const path = `network.routes[${at}]`;
    if (isInsideVpc(vpc, cidr))
      issues.push({
        path: `${path}.cidr`,
        value: cidr,
        expected: `a range outside ${vpc.id}, which needs no route`,
      });
    issues.push(
      ...issueIf(
        path,
        transitGateway,
        await gatewayProblem(aws, vpc, transitGateway, spec.availabilityZones),
      ),
    );
  }
  return issues;
}
