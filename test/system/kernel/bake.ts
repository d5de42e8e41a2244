/** Bakes the built-in recipe as on EC2: a builder boots from the disk, runs its user data and powers off. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleAgents } from '../../../planning/recipes/bundle-agents.ts';
import { packRecipe } from '../../../planning/recipes/pack.ts';
import { uploadRecipe } from '../../../planning/recipes/upload.ts';
import { bakeResultKey } from '../../../domain/image/archive.ts';
import { bakeResultSchema } from '../../../domain/image/bake.ts';
import { BUILTIN_RECIPE } from '../../../domain/recipe.ts';
import { bakeUserData } from '../../../machine/bake-user-data.ts';
import { obtainToolByName, SANDBOX_KUBERNETES, type ToolName } from '../../../toolchain/index.ts';
import { BUCKET, REGION } from '../../machine/stand-ins.ts';
import { until } from '../../waiting.ts';
import { startVm } from './vm.ts';
import type { Disk } from './disk.ts';
import { BUILDER_INSTANCE, type SimulatedVpc } from './simulated-vpc.ts';

const BAKE_ID = 'a'.repeat(32);
/** Left empty: only a worker boots from this image, and unpacking is slow without acceleration. */
const DIRECTOR_PROGRAMS = /^(etcd.*|kube-(apiserver|controller-manager|scheduler))$/;

/** @throws {Error} with the end of the builder's console, if the bake fails or takes more than `seconds` */
export async function bake(folder: string, disk: Disk, vpc: SimulatedVpc, seconds: number): Promise<void> {
  const { store } = vpc;
  const empty = join(folder, 'empty');
  writeFileSync(empty, '');
  const resolveTool = async (name: string): Promise<string> => {
    if (DIRECTOR_PROGRAMS.test(name)) return empty;
    return name === 'zonewright-agents'
      ? bundleAgents()
      : obtainToolByName(name as ToolName, { pinned: true });
  };
  const packed = await packRecipe(BUILTIN_RECIPE, { resolveTool, kubernetes: SANDBOX_KUBERNETES });
  await uploadRecipe(store.client, BUCKET, packed);
  const userData = bakeUserData({ ...packed, bakeId: BAKE_ID, region: REGION, bucket: BUCKET });
  vpc.serveMetadata(BUILDER_INSTANCE, userData);
  const builder = await startVm(folder, disk, BUILDER_INSTANCE);
  try {
    await until('the builder to power off', seconds, async () => builder.isOff());
    const text = await store.get(bakeResultKey(BAKE_ID, BUILDER_INSTANCE.instanceId));
    const result = bakeResultSchema.parse(JSON.parse(text));
    if (!result.ok) throw new Error(`${result.error}\n${result.lastLines?.join('\n')}`);
  } catch (cause) {
    throw new Error(`Cannot bake; the console ends with:\n${builder.console().slice(-3000)}`, { cause });
  } finally {
    builder.kill();
  }
}
