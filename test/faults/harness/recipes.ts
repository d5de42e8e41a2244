/** Images that these tests bake: small unique ones, and the zone image. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { withAws } from '../../../connections/aws.ts';
import { findVerifiedImage } from '../../../planning/images/catalog.ts';
import {
  prepareBakeRequest,
  uploadBakeRecipe,
  type BakeRequest,
} from '../../../planning/images/request-bake.ts';
import { toolResolver } from '../../../clients/cli/shared/tools.ts';
import { bakeId } from '../../../domain/image/bake.ts';
import { SANDBOX_KUBERNETES } from '../../../toolchain/index.ts';
import type { Laboratory } from './laboratory.ts';
import { runPhase, type Start } from './run.ts';

/** Prepares the bake of a recipe that has one file with `text`, and no packages or tools. */
export const smallBake = (lab: Laboratory, text: string): Promise<Start> => bakeOf(lab, text, {});

/** Like `smallBake`, with an install script that fails. */
export const failingBake = (lab: Laboratory, text: string): Promise<Start> =>
  bakeOf(lab, text, { install: 'install.sh' });

async function bakeOf(lab: Laboratory, text: string, more: { readonly install?: string }): Promise<Start> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-recipe-'));
  try {
    writeFileSync(join(folder, 'text'), `${text}\n`);
    writeFileSync(join(folder, 'install.sh'), '#!/bin/sh\necho this recipe cannot be installed\nexit 7\n', {
      mode: 0o755,
    });
    const recipe = {
      ...more,
      name: 'small',
      instanceType: 't3.small',
      files: [{ to: '/etc/zonewright-text', path: 'text' }],
      test: { commands: [{ run: 'cat /etc/zonewright-text', expect: text }] },
    };
    writeFileSync(join(folder, 'recipe.yaml'), JSON.stringify(recipe));
    return startOf(await requestOf(lab, folder));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const EXAMPLE = join(import.meta.dirname, '../../../examples/images/zone');

/** Returns the id of the verified zone image, baking it if the sandbox has none. */
export async function zoneImage(lab: Laboratory): Promise<string> {
  const request = await requestOf(lab, EXAMPLE);
  const wanted = { bake: bakeId(request.input.content) };
  const find = () => withAws(lab.context, (aws) => findVerifiedImage(aws, wanted));
  const found = await find();
  if (found !== undefined) return found.id;
  const { ended } = await runPhase(lab, [startOf(request)], []);
  const baked = await find();
  if (baked === undefined) throw new Error(`Cannot bake the zone's image: ${ended[0]?.failure}`);
  return baked.id;
}

const ignore = (): void => undefined;

async function requestOf({ context }: Laboratory, folder: string): Promise<BakeRequest> {
  const request = await prepareBakeRequest(context, {
    folder,
    kubernetes: SANDBOX_KUBERNETES,
    // Use the same tools as the CLI, so that both find the same baked image.
    resolveTool: toolResolver({ json: false, result: ignore, line: ignore, progress: ignore }),
    defaultSource: context.sourceImage ?? '',
  });
  await uploadBakeRecipe(context, request);
  return request;
}

function startOf({ workflowId, input }: BakeRequest): Start {
  const id = bakeId(input.content);
  return {
    type: 'BakeAmi',
    workflowId,
    input: { ...input, actor: 'harness', onFailure: 'roll-back' },
    own: [id, id.slice(0, 8)],
  };
}
