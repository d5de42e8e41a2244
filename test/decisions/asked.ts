import type { MutationActivities, QueryActivities } from '../../activities/index.ts';
import type { World } from './world.ts';

type Asked = QueryActivities & MutationActivities;

/** What each look and act answers where nothing is amiss. A new one does not compile before it has an answer here. */
export type Answers = {
  readonly [N in keyof Asked & string]: (
    input: Exclude<Parameters<Asked[N]>[0], undefined>,
    world: World,
  ) => Awaited<ReturnType<Asked[N]>> | ReturnType<Asked[N]>;
};
