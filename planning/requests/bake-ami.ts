import { asClientError, withAws } from '../../connections/aws.ts';
import { bakeId } from '../../domain/image/bake.ts';
import { parse } from '../../domain/input/parse.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { supportedKubernetesVersion } from '../../domain/zone/spec/fields.ts';
import { followBakeLog } from '../images/bake-log.ts';
import { prepareBakeRequest, uploadBakeRecipe, type BakeRequest } from '../images/request-bake.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { bakeNetworkSchema } from '../../domain/zone/spec/bake-network.ts';
import { assertIdsAllowed } from '../account/allowed-networks.ts';
import { namedPlacement } from '../images/bake-network.ts';
import { insideVpcEntry } from '../../domain/iam/allowed-networks.ts';

const NETWORK_OPTIONS = 'the network of the bake';

/**
 * Packs a recipe, resolves its source image and plans the bake.
 *
 * @throws {InvalidInput} if the recipe is invalid
 */
export async function prepare(
  sources: RequestDependencies,
  {
    recipe: folder,
    source = sources.context.sourceImage,
    instanceType,
    availabilityZone,
    kubernetes,
    securityUpdates,
    vpc,
    cidr,
    outbound,
  }: ParsedShortInput<'BakeAmi'>,
): Promise<OperationRequest<'BakeAmi'>> {
  if (kubernetes !== undefined) parse(supportedKubernetesVersion, kubernetes, '--kubernetes');
  const { context, tool: resolveTool, progress: onProgress } = sources;
  const network =
    (vpc ?? cidr ?? outbound) === undefined
      ? undefined
      : parse(bakeNetworkSchema, { vpc, cidr, outbound }, NETWORK_OPTIONS);
  const overrides = {
    placement: network && namedPlacement(network, NETWORK_OPTIONS),
    kubernetes,
    securityUpdates,
    ...(source === undefined ? {} : { defaultSource: source }),
    ...(instanceType === undefined ? {} : { instanceType }),
    ...(availabilityZone === undefined ? {} : { availabilityZone }),
  };
  try {
    if (network)
      await withAws(context, (aws) =>
        assertIdsAllowed(sources, aws, NETWORK_OPTIONS, 'vpc', [insideVpcEntry(network.vpc)]),
      );
    return buildBakeOperationRequest(
      sources,
      await prepareBakeRequest(context, { folder, resolveTool, onProgress, ...overrides }),
    );
  } catch (error) {
    throw asClientError(context, error);
  }
}

/** Builds the request to bake a packed recipe. The recipe is uploaded only when the request is started. */
export function buildBakeOperationRequest(
  { context, progress }: Pick<RequestDependencies, 'context' | 'progress'>,
  bake: BakeRequest,
): OperationRequest<'BakeAmi'> {
  const { content } = bake.input;
  const existing = bake.baked;
  const id = bakeId(content);
  return {
    type: 'BakeAmi',
    id: bake.workflowId,
    question: `Bake ${content.recipe.name}?`,
    plan: planText(id, bake),
    document: {
      bake: id,
      content,
      image: existing?.id ?? null,
    },
    hash: id,
    input: bake.input,
    provide: async () => {
      try {
        await uploadBakeRecipe(context, bake, progress);
      } catch (error) {
        throw asClientError(context, error);
      }
    },
    log: (ended) =>
      withAws(context, async (aws) => {
        for await (const { source, lines } of followBakeLog(aws, context.store.bucket, id, ended))
          for (const line of lines) progress(`${source} | ${line}`);
      }),
    done: bakedText,
  };
}

function planText(id: string, { input, sourceImage, baked: existing }: BakeRequest): string {
  const { recipe, accountId, securityUpdates } = input.content;
  return [
    `bake      ${id}`,
    `recipe    ${recipe.name} ${recipe.digest.slice(0, 12)} (${recipe.architecture}, ${recipe.instanceType})`,
    `source    ${sourceImage.id}: ${sourceImage.name}, owned by account ${sourceImage.owner}`,
    ...(securityUpdates === undefined ? [] : ["packages  upgraded with the distribution's security updates"]),
    `location  ${input.availabilityZone}, account ${accountId}`,
    ...(input.network
      ? [
          `network   temporary subnet ${input.network.cidr} in ${input.network.vpc}, through ${input.network.outbound}`,
        ]
      : []),
    `image     ${existing === undefined ? 'none yet: the image would be baked' : `${existing.id}, already verified: nothing to do`}`,
  ].join('\n');
}

const bakedText = ({ imageId, adopted }: OperationResult<'BakeAmi'>): string =>
  `${imageId}${adopted ? ' (already baked and verified)' : ''}`;
