/** `zonewright image`: bake images from recipes, look at them, remove them. */
import type { Command } from 'commander';
import { DEFAULT_KUBERNETES } from '../../domain/zone/versions.ts';
import type { BakeWishes } from '../requests/bake-ami.ts';
import { table, verb } from '../terminal/output.ts';
import { addCollectCommand, addRemoveCommand, withUsers } from './image-remove.ts';
import { startsOperation } from './start-verb.ts';

export function addImageCommands(program: Command): void {
  const image = program.command('image').description('machine images: bake, look, remove');
  addBakeCommand(image);
  addListCommand(image);
  addShowCommand(image);
  addRemoveCommand(image);
  addCollectCommand(image);
}

const addBakeCommand = (image: Command): Command =>
  startsOperation(
    image
      .command('bake')
      .argument('<recipe-folder>', 'a folder with a recipe.yaml, or builtin:zone')
      .option(
        '--kubernetes <version>',
        `version of Kubernetes (default: the recipe's, or ${DEFAULT_KUBERNETES})`,
      )
      .option('--log', 'also print what the machines of the bake write')
      .option('--source <image>', 'id or name of the AMI for recipes that name none')
      .option('--instance-type <type>', "of the builder, in place of the recipe's")
      .option('--availability-zone <name>', 'of the builder; without it any that has the type')
      .description('bake an image from a recipe; the same content is baked once'),
    async (sources, folder: string, wishes: BakeWishes) =>
      (await import('../requests/bake-ami.ts')).prepareBakeAmi(sources, folder, wishes),
  );

function addListCommand(image: Command): void {
  image
    .command('list')
    .description('images that were baked in this account')
    .action(
      verb(async (output) => {
        const { loadContext } = await import('../../connections/contexts.ts');
        const { withAws } = await import('../../connections/aws.ts');
        const { listImages } = await import('../images/catalog.ts');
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
        output.result({ format: 'images/1', images }, rows.length > 0 ? table(head, rows) : 'No image yet');
      }),
    );
}

function addShowCommand(image: Command): void {
  image
    .command('show')
    .argument('<id-or-name>')
    .description('what an image was made of and what uses it')
    .action(
      verb(async (output, idOrName: string) => {
        const [found] = await withUsers([idOrName]);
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
