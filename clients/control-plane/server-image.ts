/** Bakes the control plane's image from this installation of zonewright, with BakeAmi on the temporary Temporal. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { paginateDescribeVpcs } from '@aws-sdk/client-ec2';
import { ClientError } from '../../connections/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import { CONTROL_PLANE_RECIPE } from '../../domain/control-plane/machine.ts';
import type { BakeResult } from '../../domain/image/bake.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import { listImages, removeImage, type BakedImage } from '../../planning/images/catalog.ts';
import { prepareBakeRequest } from '../../planning/images/request-bake.ts';
import { packRecipe } from '../../planning/recipes/pack.ts';
import type { ToolResolver } from '../../planning/recipes/sources.ts';
import { toolResolver } from '../../planning/recipes/tools.ts';
import { buildBakeOperationRequest } from '../../planning/requests/bake-ami.ts';
import { startRequest } from '../library/start-request.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import { dataFolder } from '../serve/data-folder.ts';
import { openProgressScreen } from '../terminal/screen.ts';
import type { ControlPlaneAccount, Installer } from './installer.ts';
import { copyServerCode, serverPackages } from './server-files.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { retry } from '../../connections/retry.ts';

const folder = join(import.meta.dirname, 'image');

/** Downloads and packs everything now, so that this cannot fail after something was created. */
export async function prepareServerImage(
  installer: Installer,
): Promise<(securityUpdates?: boolean) => Promise<string>> {
  installer.progress("packing the control plane's programs");
  const code = join(dataFolder(installer.account.context.name), 'server-code');
  const removeCode = (): Promise<void> => rm(code, { recursive: true, force: true });
  await removeCode();
  installer.onClose(removeCode);
  await copyServerCode(code);
  const own: Readonly<Record<string, string>> = {
    'server-code': code,
    'server-packages': await serverPackages(),
  };
  const others = toolResolver(installer);
  const resolveTool: ToolResolver = async (name, image) => own[name] ?? others(name, image);
  await packRecipe(folder, { resolveTool });
  return (securityUpdates) => onceVerified(installer, () => bake(installer, resolveTool, securityUpdates));
}

const VERIFICATION = { pauseMs: 30_000, giveUpMs: 30 * MINUTE };

/** AWS verifies an account's first launches in a region, which usually takes minutes. */
const onceVerified = ({ progress }: Installer, attempt: () => Promise<string>): Promise<string> =>
  retry(attempt, {
    ...VERIFICATION,
    isRetryable: (error) => reasonOf(error).includes('PendingVerification'),
    onRetry: () => progress('waiting: AWS is verifying the account before it launches an instance'),
  });

async function bake(
  installer: Installer,
  resolveTool: ToolResolver,
  securityUpdates: boolean | undefined,
): Promise<string> {
  await removeInterruptedBakes(installer);
  const { context } = installer.account;
  const source = context.sourceImage === undefined ? {} : { defaultSource: context.sourceImage };
  const prepared = await prepareBakeRequest(context, { folder, resolveTool, securityUpdates, ...source });
  if (prepared.baked !== undefined) return prepared.baked.id;
  const request = buildBakeOperationRequest({ context, progress: installer.progress }, prepared);
  // No user can reach the temporary Temporal to answer a question.
  const requester = { actor: currentUserIdentity(), onFailure: 'roll-back', questionDeadlineMs: 1 } as const;
  const operation = await startRequest<BakeResult>(await installer.session(), request, requester);
  const screen = openProgressScreen(undefined);
  const stop = new AbortController();
  try {
    const outcome = await installer.unlessFailed(
      operation.follow({ signal: stop.signal, onState: (state) => screen.show(state) }),
    );
    if (outcome.state === 'done') return outcome.result.imageId;
    const reason = outcome.state === 'failed' ? outcome.error.message : 'the bake was interrupted';
    throw new ClientError('failed', `Cannot bake the control plane's image: ${reason}`);
  } finally {
    stop.abort();
    screen.end();
  }
}

export const listServerImages = async ({ aws }: ControlPlaneAccount): Promise<BakedImage[]> =>
  (await listImages(aws)).filter(({ recipe }) => recipe === CONTROL_PLANE_RECIPE);

/** The ids of the bakes that a killed command has left. A bake creates its VPC first, and deletes it last. */
export async function findInterruptedBakes({ aws, context }: ControlPlaneAccount): Promise<string[]> {
  const Filters = [
    { Name: `tag:${TAG_PREFIX}environment`, Values: [context.environment.name] },
    { Name: 'tag:Name', Values: [`bake-${CONTROL_PLANE_RECIPE}-*`] },
  ];
  const vpcs = await collectPages(paginateDescribeVpcs({ client: aws.ec2 }, { Filters }), ({ Vpcs }) => Vpcs);
  return vpcs.flatMap(({ Tags }) => Tags?.find(({ Key }) => Key === `${TAG_PREFIX}operation`)?.Value ?? []);
}

/** The lock must be held, so that no such bake is running. */
export async function removeInterruptedBakes(installer: Installer): Promise<void> {
  const { account } = installer;
  for (const operation of await findInterruptedBakes(account)) {
    installer.progress(`deleting what the interrupted ${operation} has left`);
    await installer.run('RemoveControlPlane', operation);
  }
  for (const image of await listServerImages(account))
    if (!image.verified) await removeImage(account.aws, image);
}
