/** Creates a zone whose first director is a host outside EC2, and writes the script to run on that host. */
import type { WorkflowHandle } from '@temporalio/client';
import { setTimeout as sleep } from 'node:timers/promises';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { HOUR } from '../../domain/durations.ts';
import { GENESIS_DIRECTOR, genesisHostSchema } from '../../domain/hosts.ts';
import { parse } from '../../domain/input/parse.ts';
import { formatPlanTime } from '../../domain/text/time.ts';
import {
  initialZoneLayout,
  planGenesisHost,
  zoneAddressesFromSpec,
  type ZoneLayout,
} from '../../domain/zone/layout/layout.ts';
import { assertSpecAllowsGenesis } from '../../domain/plans/zone/genesis.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { documentName, type UserDocument } from '../../planning/input/yaml-file.ts';
import {
  createZoneRequest,
  prepareNewZone,
  readNewZoneSpec,
  type PricedZone,
} from '../../planning/requests/create-zone.ts';
import { startOperation, type StartableRequest, type StartFunction } from '../runs/start.ts';
import {
  downloadRecipe,
  findRecipe,
  newInvitation,
  readKubernetesCa,
  validateScriptOptions,
  writeScript,
  type HostScriptOptions,
} from './host-script.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';

type Request = OperationRequest<'CreateZone'> & StartableRequest;

/** Plans the zone. Starting the request writes the script. @throws {InvalidInput} */
export async function prepareGenesisScript(
  sources: RequestDependencies,
  file: UserDocument,
  { address: given, out, expires = HOUR }: HostScriptOptions,
): Promise<Request> {
  const { context } = sources;
  const { address } = parse(genesisHostSchema.pick({ address: true }), { address: given }, 'the options');
  const read = await readNewZoneSpec(context, file);
  const folder = out ?? `genesis-${zoneName(read.spec.zone)}`;
  validateScriptOptions(folder, expires);
  assertSpecAllowsGenesis(read.spec, { address }, documentName(file));
  const prepared = await prepareNewZone(sources, read, documentName(file));
  await withAws(context, (aws) => assertRecipeIsStored(aws, prepared));
  return genesisRequest(sources, prepared, { address, out: folder, expires });
}

/** The host installs the recipe of the zone's image, so an image that is named by id or digest must have one in the store. */
async function assertRecipeIsStored(
  aws: AwsClients,
  { spec, facts, bake, imageId }: PricedZone,
): Promise<void> {
  if (bake !== undefined || imageId === undefined) return;
  await findRecipe(aws, facts.bucket, { zone: zoneName(spec.zone), imageId });
}

async function genesisRequest(
  sources: RequestDependencies,
  prepared: PricedZone,
  options: Required<HostScriptOptions>,
): Promise<Request> {
  const { context, progress } = sources;
  const { address, out: folder, expires } = options;
  const { token, ...invited } = newInvitation(expires);
  const genesis = { ...invited, address };
  const { spec, imageId = '' } = prepared;
  const facts = { ...prepared.facts, genesis };
  const creation = await createZoneRequest(sources, { ...prepared, facts });
  const plan = `${creation.plan}\n${genesisText(spec, address, genesis.expiresAt)}\n`;
  if (creation.needs !== undefined) {
    // A new token, so that the bake does not use up its lifetime.
    const then = (baked: { readonly imageId: string }) =>
      genesisRequest(sources, { ...prepared, imageId: baked.imageId }, options);
    return { ...creation, plan, needs: { ...creation.needs, then } };
  }
  const layout = initialZoneLayout(spec, { ...facts, imageId });
  const request = { ...creation, plan, provide: async () => undefined };
  const start: StartFunction = (client, ...starter) =>
    withAws(context, async (aws) => {
      await creation.provide?.();
      const recipe = await findRecipe(aws, facts.bucket, { zone: layout.zone, imageId });
      await downloadRecipe(aws, recipe, folder, sources.progress);
      const handle = await startOperation(client, request, ...starter);
      progress(`waiting for ${request.id} to create the zone's CA, whose certificate goes into the script`);
      const authority = await waitForKubernetesCa(aws, layout, handle);
      if (authority === undefined) return handle;
      await writeScript(folder, layout, planGenesisHost(spec, genesis), { recipe, authority, token });
      progress(
        `connect the VPC to the host, copy "${folder}" to the host, and run "./genesis" in it as root`,
      );
      return handle;
    });
  return { ...request, start };
}

/** Returns `undefined` if the operation ends before it has created the CA. */
async function waitForKubernetesCa(
  aws: AwsClients,
  layout: ZoneLayout,
  handle: WorkflowHandle,
): Promise<string | undefined> {
  while ((await handle.describe()).status.name === 'RUNNING') {
    const authority = await readKubernetesCa(aws, layout);
    if (authority !== undefined) return authority;
    await sleep(1_000);
  }
  return undefined;
}

function genesisText(spec: ZoneSpec, address: string, expiresAt: string): string {
  const { vpcCidr, podCidr } = zoneAddressesFromSpec(spec);
  return [
    `Genesis host: ${address} becomes ${GENESIS_DIRECTOR.name}. Once the VPC exists, and before ${formatPlanTime(expiresAt)}:`,
    `  1. connect the VPC to the host's network, and route ${address} there in the zone's route tables`,
    `  2. route ${vpcCidr} and ${podCidr} from the host's network to the VPC`,
    '  3. run the genesis script on the host',
    '  a rollback waits until you have disconnected the VPC again, and does not clean up the host',
  ].join('\n');
}
