import type { MutationActivities, QueryActivities } from '../../../activities/index.ts';
import type { World } from './world.ts';

type Activities = QueryActivities & MutationActivities;

/** The default response of every activity. A new activity does not compile until it has one. */
export type Responses = {
  readonly [N in keyof Activities & string]: (
    input: Exclude<Parameters<Activities[N]>[0], undefined>,
    world: World,
  ) => Awaited<ReturnType<Activities[N]>> | ReturnType<Activities[N]>;
};
