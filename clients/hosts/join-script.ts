import { withAws } from '../../connections/aws.ts';
import { HOUR } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { formatPlanTime } from '../../domain/text/time.ts';
import { parse } from '../../domain/input/parse.ts';
import { externalHostSchema } from '../../domain/hosts.ts';
import { joinSteps, type JoinPlan } from '../../domain/plans/node/join.ts';
import { zoneOverview } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { formatTable } from '../../planning/text/table.ts';
import { findActiveZone } from '../../planning/zones/find-zone.ts';
import { assertVersionSkew } from '../../planning/zones/skew.ts';
import { assertSupportedZone } from '../../planning/zones/releases.ts';
import {
  downloadRecipe,
  findRecipe,
  newInvitation,
  readKubernetesCa,
  validateScriptOptions,
  writeScript,
  type HostScriptOptions,
} from './host-script.ts';
import { formatNodeJoinResult } from '../../planning/requests/node-join.ts';
import type { OperationRequest } from '../../planning/request.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { computePlan } from '../../planning/compute-plan.ts';

export interface JoinScriptOptions extends HostScriptOptions {
  readonly via?: string;
  readonly machine?: string;
}

/** Plans the join of a non-EC2 host. Starting the request writes the script to run on it. @throws {InvalidInput} */
export async function prepareJoinScript(
  { context, progress }: RequestDependencies,
  zone: string,
  { address, via, out, machine, expires = HOUR / 2 }: JoinScriptOptions,
): Promise<OperationRequest<'NodeJoin'>> {
  const { token, ...invited } = newInvitation(expires);
  const host = parse(externalHostSchema, { ...invited, address, via }, 'the options');
  const manifest = await findActiveZone(zone, context);
  await assertSupportedZone(context, manifest, 'NodeJoin');
  const { environment } = manifest;
  const { bucket } = context.store;
  const wanted = { environment, zone: manifest.zone, bucket, role: 'worker', machine, host } as const;
  const known = { manifest: async () => manifest };
  const { name, podCidr } = (await computePlan(context, 'NodeJoin', wanted, known)).machine;
  const input = { ...wanted, machine: name };
  const plan: JoinPlan = await computePlan(context, 'NodeJoin', input, known);
  const folder = out ?? `join-${plan.zone}-${name}`;
  validateScriptOptions(folder, expires);
  await withAws(context, (aws) => assertVersionSkew(aws, manifest, [plan]));
  const recipe = await withAws(context, (aws) => findRecipe(aws, context.store.bucket, manifest));
  return {
    type: 'NodeJoin',
    id: `join-${plan.zone}-${name}`,
    question: `Join the host at ${address} to ${plan.domain} as ${name}?`,
    plan: [
      `the host at ${address} joins ${plan.domain} as ${name}; its own network must route ${podCidr} to it`,
      ...(host.via.startsWith('vgw-')
        ? [
            "warning: a virtual private gateway delivers only to the VPC's own addresses, so the host and its pods cannot reach pods in EC2; use a transit gateway or a network interface",
          ]
        : []),
      `other changes to ${plan.zone} wait for this join, until ${formatPlanTime(host.expiresAt)} at the latest`,
      formatTable(
        ['step', 'kind', 'does'],
        plan.steps.map(({ step, kind, summary }) => [step, kind, summary]),
      ),
    ].join('\n'),
    document: plan,
    hash: plan.hash,
    input,
    provide: async () => {
      const { layout } = joinSteps(zoneOverview(manifest), input, nodeUserData);
      await withAws(context, async (aws) => {
        const authority = await readKubernetesCa(aws, layout);
        if (authority === undefined)
          throw new ZonewrightError(
            'Conflict',
            `Cannot write a join script for "${plan.zone}": its Kubernetes CA certificate is missing from the zone store`,
          );
        await downloadRecipe(aws, recipe, folder, progress);
        await writeScript(folder, layout, plan.machine, { recipe, authority, token });
      });
      progress(`copy "${folder}" to the host, and run "./join" in it as root`);
    },
    done: formatNodeJoinResult,
  };
}
