import { asClientError, withAws } from '../../connections/aws.ts';
import { bakeId } from '../../domain/image/bake.ts';
import { parse } from '../../domain/input/parse.ts';
import { supportedKubernetesVersion } from '../../domain/zone/spec/fields.ts';
import { followBakeLog } from '../images/bake-log.ts';
import { requestBake, sendRecipe, type BakeRequest, type Builder } from '../images/request-bake.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import type { Sources } from './sources.ts';
import { withOldBakeFields } from '../terminal/deprecated-fields.ts';

export interface BakeOptions extends Builder {
  /** Id or name of the AMI for recipes that name none; that of the context without it. */
  readonly source?: string;
  /** Version of the Kubernetes tools, in place of the recipe's. */
  readonly kubernetes?: string;
}

/**
 * Packs a recipe and says what would be baked of it, and from what.
 *
 * @throws {InvalidInput} naming what is wrong in the recipe
 */
export async function prepareBakeAmi(
  sources: Sources,
  folder: string,
  { source = sources.context.sourceImage, instanceType, availabilityZone, kubernetes }: BakeOptions = {},
): Promise<OperationRequest<'BakeAmi'>> {
  if (kubernetes !== undefined) parse(supportedKubernetesVersion, kubernetes, '--kubernetes');
  const { context, tool: resolveTool, progress: onProgress } = sources;
  const wishes = {
    kubernetes,
    ...(source === undefined ? {} : { defaultSource: source }),
    ...(instanceType === undefined ? {} : { instanceType }),
    ...(availabilityZone === undefined ? {} : { availabilityZone }),
  };
  try {
    return bakeRequest(sources, await requestBake(context, { folder, resolveTool, onProgress, ...wishes }));
  } catch (error) {
    throw asClientError(context, error);
  }
}

/** The bake of a packed recipe; the recipe is uploaded once it is started. */
export function bakeRequest(
  { context, progress }: Pick<Sources, 'context' | 'progress'>,
  bake: BakeRequest,
): OperationRequest<'BakeAmi'> {
  const { content } = bake.input;
  const there = bake.baked;
  const id = bakeId(content);
  return operationRequest({
    type: 'BakeAmi',
    id: bake.workflowId,
    question: `Bake ${content.recipe.name}?`,
    plan: planText(id, bake),
    document: {
      bake: id,
      content: withOldBakeFields(content, bake.sourceImage.rootDevice, bake.packed.recipe.test),
      image: there?.id ?? null,
    },
    hash: id,
    input: bake.input,
    provide: async () => {
      try {
        await sendRecipe(context, bake, progress);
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
  });
}

function planText(id: string, { input, sourceImage, baked: there }: BakeRequest): string {
  const { recipe, accountId } = input.content;
  return [
    `bake      ${id}`,
    `recipe    ${recipe.name} ${recipe.digest.slice(0, 12)} (${recipe.architecture}, ${recipe.instanceType})`,
    `source    ${sourceImage.id}: ${sourceImage.name}, of account ${sourceImage.owner}`,
    `place     ${input.availabilityZone}, account ${accountId}`,
    `image     ${there === undefined ? 'none yet: it would be baked' : `${there.id}, verified: nothing would be done`}`,
  ].join('\n');
}

const bakedText = ({ imageId, adopted }: ResultOf<'BakeAmi'>): string =>
  `${imageId}${adopted ? ' (baked and verified before)' : ''}`;
