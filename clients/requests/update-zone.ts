import { withAws } from '../../connections/aws.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { isSame } from '../../domain/services/same.ts';
import type { ZoneManifest } from '../../domain/zone/manifest.ts';
import { zoneName } from '../../domain/zone/spec.ts';
import { planUpdate, updateOutline, type UpdatePlan, type UpdateRequest } from '../../domain/zone/update.ts';
import { ruleChanges } from '../../domain/zone/amend.ts';
import type { UpdateMove } from '../../domain/zone/update-core.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { table } from '../terminal/output.ts';
import { activeZone } from '../zones/find-zone.ts';
import { imageOf, refuseOtherPlace, UNBAKED } from '../zones/prepare.ts';
import { readZoneSpec } from '../zones/read-spec.ts';
import { bakeRequest } from './bake-ami.ts';
import { mustBeOffered } from './node-join.ts';
import { takenOverText } from './node-replace.ts';
import { operationRequest, type OperationRequest } from './request.ts';
import type { Sources } from './sources.ts';

/** @throws {InvalidInput} naming what is wrong in the file, or cannot be changed */
export async function prepareUpdateZone(
  sources: Sources,
  file: string,
  { image = false }: { readonly image?: boolean } = {},
): Promise<OperationRequest<'UpdateZone'>> {
  const read = await readZoneSpec(file);
  const { spec } = read;
  const { context, tool: resolveTool, progress: onProgress } = sources;
  refuseOtherPlace(spec, context, file);
  const manifest = await activeZone(zoneName(spec.zone), context);
  return withAws(context, async (aws) => {
    // A recipe makes another image with each release, and nobody who wants a worker more wants all of them anew.
    const { imageId, bake } =
      !image && isSame(spec.image, manifest.spec.image)
        ? { imageId: manifest.imageId, bake: undefined }
        : await imageOf(context, aws, read, file, { resolveTool, onProgress });
    const planned = (id: string) => planUpdate(manifest, { spec, imageId: id }, nodeUserData);
    const request = (id: string, plan = planned(id)) =>
      requestOf(manifest, { spec, imageId: id }, plan, context.store.bucket);
    if (imageId === undefined) {
      if (bake === undefined)
        throw new InvalidInput(file, [{ path: 'image', value: spec.image, expected: 'one' }]);
      const first = bakeRequest(sources, bake);
      const unbaked = request(UNBAKED);
      const plan = unbaked.plan.replaceAll(UNBAKED, `to be baked first (${first.id})`);
      return { ...unbaked, plan, needs: { bake: first, then: ({ imageId: id }) => request(id) } };
    }
    const update = planned(imageId);
    await mustBeOffered(
      aws,
      { ...manifest, imageId },
      update.moves.flatMap(({ join = [] }) => join),
    );
    return request(imageId, update);
  });
}

function requestOf(
  manifest: ZoneManifest,
  wanted: UpdateRequest,
  plan: UpdatePlan,
  bucket: string,
): OperationRequest<'UpdateZone'> {
  const { zone, environment, domain } = manifest;
  const { rules, moves, hash } = plan;
  const isSo = rules.length + moves.length === 0 && plan.watch === undefined;
  const isDone = isSo && isSame(manifest.spec, wanted.spec);
  return operationRequest({
    type: 'UpdateZone',
    id: `update-${zone}`,
    question: `Change ${domain}?`,
    plan: isSo ? `${domain} is as the file says` : updateText(plan),
    document: plan,
    hash,
    input: { environment, zone, bucket, ...wanted },
    ...(isDone ? { already: { zone, joined: [], removed: [] } } : {}),
    done: ({ joined, removed }) =>
      `${domain} is as its file says; joined: ${namesOf(joined)}; gone: ${namesOf(removed)}`,
  });
}

const namesOf = (machines: readonly string[]): string => machines.join(', ') || 'none';

function updateText(plan: UpdatePlan): string {
  const { domain, hash, rules, moves } = plan;
  return [
    `${domain}, plan ${hash.slice(0, 12)}`,
    ...(updateOutline(plan).backsUp ? ['etcd is backed up first, and the backup is proven'] : []),
    ...(plan.watch === undefined ? [] : [`from now on ${plan.watch}`]),
    ...rules.flatMap((one) => [
      `rules of ${one.owner.role}s:`,
      ...ruleChanges(one).map((line) => `  ${line}`),
    ]),
    ...(moves.length === 0 ? [] : [table(['', 'machine', 'becomes'], moves.map(moveRow))]),
    ...(moves.some(({ remove }) => remove) ? ['cannot be undone: machines that go are terminated'] : []),
  ].join('\n');
}

function moveRow({ join, remove, inSlot }: UpdateMove): string[] {
  if (join === undefined) return ['−', remove?.machine ?? '', 'is removed'];
  const { name, instanceType, availabilityZone } = join.machine;
  const how = `${instanceType} in ${availabilityZone}, image ${join.imageId}`;
  if (remove && inSlot) return ['±', name, `another machine, ${how}, ${takenOverText(remove, inSlot)}`];
  return remove === undefined
    ? ['+', name, how]
    : ['±', remove.machine, `gives its place to ${name}: ${how}`];
}
