/** `zonewright image`: bakes machine images from recipes, and lists and deletes them. */
import { InvalidArgumentError } from 'commander';
import { formatTable } from '../../../planning/text/table.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import { ClientError } from '../../../connections/errors.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../../../domain/zone/spec/versions.ts';
import type { BakedImage } from '../../../planning/images/catalog.ts';
import { confirm } from '../../terminal/confirm.ts';
import { setStartOperationAction } from '../shared/operation-command.ts';

export function addImageCommands(program: CliCommand): void {
  const image = program.command('image').description('bake, list and delete machine images (AMIs)');
  addBakeCommand(image);
  addListCommand(image);
  addShowCommand(image);
  addRemoveCommand(image);
  addCollectCommand(image);
}

const addBakeCommand = (image: CliCommand): CliCommand =>
  setStartOperationAction(
    'BakeAmi',
    image
      .command('bake')
      .argument('<recipe-folder>', 'a folder with a recipe.yaml, or builtin:zone')
      .option(
        '--kubernetes <version>',
        `Kubernetes version (default: the recipe's, or ${DEFAULT_KUBERNETES_VERSION})`,
      )
      .option(
        '--security-updates',
        "apply the distribution's security updates, even if the image is already baked",
      )
      .option('--log', 'also print the logs of the EC2 instances that build and test the image')
      .option('--source <image>', 'id or name of the source AMI, if the recipe specifies none')
      .option(
        '--instance-type <type>',
        "instance type of the EC2 instance that builds the image (default: the recipe's)",
      )
      .option(
        '--availability-zone <name>',
        'availability zone of the EC2 instance that builds the image (default: any that offers the instance type)',
      )
      .option('--vpc <id>', 'existing VPC to bake in; needs --cidr and --outbound (default: a temporary VPC)')
      .option('--cidr <range>', 'free range of that VPC for a temporary subnet, /28 or larger')
      .option('--outbound <id>', 'route from that subnet to the internet: igw-…, nat-…, tgw-… or eni-…')
      .description('bake an AMI from a recipe, or reuse an existing AMI with the same content')
      .example('image bake builtin:zone', 'Bake the standard image for zone machines')
      .example('image bake ./my-recipe --log', 'Bake your own recipe and follow the build log')
      .example('image bake builtin:zone --security-updates', "Bake it again with today's security updates"),
    (given) => ({ recipe: given['recipe-folder'] }),
  );

function addListCommand(image: CliCommand): void {
  image
    .command('list')
    .description('list the images baked in this AWS account')
    .example('image list')
    .action(
      commandAction(async (output) => {
        const { loadContext } = await import('../../../connections/contexts.ts');
        const { withAws } = await import('../../../connections/aws.ts');
        const { listImages } = await import('../../../planning/images/catalog.ts');
        const images = await withAws(loadContext(), listImages);
        const rows = images.map(({ id, recipe, verified, state, createdAt, bake }) => [
          id,
          recipe,
          verified ? 'verified' : 'not verified',
          state,
          createdAt.slice(0, 19),
          bake,
        ]);
        const head = ['id', 'recipe', 'verified', 'state', 'created (UTC)', 'bake'];
        output.result(
          { format: 'images/1', images },
          rows.length > 0 ? formatTable(head, rows) : 'No images',
        );
      }),
    );
}

function addShowCommand(image: CliCommand): void {
  image
    .command('show')
    .argument('<id-or-name>', 'AMI id or name')
    .description('show how an image was built and what uses it')
    .example('image show ami-0123456789abcdef0')
    .action(
      commandAction(async (output, idOrName: string) => {
        const [found] = await findImagesWithUsers([idOrName]);
        if (found === undefined) return;
        const { users, ...shown } = found;
        const lines = Object.entries(shown).map(([key, value]) => `${key.padEnd(14)}${String(value)}`);
        output.result(
          { format: 'image/1', ...found },
          [...lines, `${'used by'.padEnd(14)}${users.join(', ') || 'nothing'}`].join('\n'),
        );
      }),
    );
}

/** Finds the given images (default: all) and the zones and instances that use each. */
async function findImagesWithUsers(
  idsOrNames?: readonly string[],
): Promise<(BakedImage & { readonly users: readonly string[] })[]> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { findImage, listImages, findResourcesUsingImage } =
    await import('../../../planning/images/catalog.ts');
  const { listZoneManifests } = await import('../../../planning/zones/zone-manifests.ts');
  const context = loadContext();
  return withAws(context, async (aws) => {
    const images =
      idsOrNames === undefined
        ? await listImages(aws)
        : await Promise.all(idsOrNames.map((one) => findImage(aws, one)));
    const manifests = await listZoneManifests(aws, context.store.bucket);
    return Promise.all(
      images.map(async (one) => ({ ...one, users: await findResourcesUsingImage(aws, one, manifests) })),
    );
  });
}

function addRemoveCommand(image: CliCommand): void {
  image
    .command('rm')
    .argument('<id-or-name...>', 'AMI ids or names')
    .option('--yes', 'do not ask for confirmation')
    .description('delete unused images and their snapshots')
    .example('image rm ami-0123456789abcdef0')
    .action(
      commandAction(async (output, idsOrNames: string[], { yes }: { yes?: boolean }) => {
        const images = await findImagesWithUsers(idsOrNames);
        const used = images.find(({ users }) => users.length > 0);
        if (used !== undefined) {
          const message = `Cannot remove image "${used.id}": it is used by ${used.users.join(', ')}`;
          throw new ClientError('refused', message, { expectation: 'an image that is not in use' });
        }
        await removeAll(output, images, yes);
      }),
    );
}

interface CollectOptions {
  readonly keep: number;
  readonly plan?: boolean;
  readonly yes?: boolean;
}

function addCollectCommand(image: CliCommand): void {
  image
    .command('gc')
    .option('--keep <count>', 'number of verified images to keep per recipe', count, 2)
    .option('--plan', 'list the images that would be deleted, and delete nothing')
    .option('--yes', 'do not ask for confirmation')
    .description('delete unused images that are old or were never verified')
    .example('image gc --keep 1 --plan', 'Preview the cleanup')
    .action(
      commandAction(async (output, { keep, plan, yes }: CollectOptions) => {
        const { imagesToGarbageCollect } = await import('../../../planning/images/catalog.ts');
        const images = await findImagesWithUsers();
        const old = new Set(imagesToGarbageCollect(images, keep).map(({ id }) => id));
        const unused = images.filter(({ id, users }) => old.has(id) && users.length === 0);
        if (plan === true || unused.length === 0) {
          const text = unused.map(({ id, recipe, createdAt }) => `${id} ${recipe} ${createdAt}`).join('\n');
          output.result(
            { format: 'removed-images/1', remove: unused.map(({ id }) => id), removed: [] },
            text || 'Nothing to remove',
          );
          return;
        }
        await removeAll(output, unused, yes);
      }),
    );
}

async function removeAll(
  output: Output,
  images: readonly BakedImage[],
  yes: boolean | undefined,
): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { removeImage } = await import('../../../planning/images/catalog.ts');
  const ids = images.map(({ id }) => id);
  await confirm(output, { question: `Remove ${ids.join(', ')}?`, yes });
  await withAws(loadContext(), async (aws) => {
    for (const one of images) await removeImage(aws, one);
  });
  output.result(
    { format: 'removed-images/1', remove: ids, removed: ids },
    ids.map((id) => `removed ${id}`).join('\n'),
  );
}

function count(text: string): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= 0) return value;
  throw new InvalidArgumentError('Expected a whole number.');
}
