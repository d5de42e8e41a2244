import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/parse.ts';
import { resources } from '../../domain/resources/index.ts';
import type { Amendment } from '../../domain/zone/amend.ts';
import type { PartRef } from '../../domain/zone/manifest.ts';
import type { Effects } from '../frame/effect-types.ts';
import { asActivity } from '../frame/failures.ts';
import type { AnyEffect } from '../looks/sweep.ts';

export const amendActs = (effects: Partial<Effects>) => ({
  /** Changes a part where it stands; answers what identifies it from now on. */
  'part.amend': asActivity('change a part', async ({ step, kind, ref, plan, former }: Amendment) => {
    const signal = Context.current().cancellationSignal;
    const effect = effects[kind] as AnyEffect | undefined;
    const { noun, plan: schema } = resources[kind];
    if (effect?.amend === undefined)
      throw new ZonewrightError('InvalidInput', `Cannot change "${step}": a ${noun} can only be replaced`);
    const read = (one: unknown) => parse(schema, one, `the plan of step "${step}"`);
    return (await effect.amend(ref, read(plan), former.map(read), { signal })) as PartRef;
  }),
});
