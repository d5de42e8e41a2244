import {
  ChangeTagsForResourceCommand,
  CreateHealthCheckCommand,
  DeleteHealthCheckCommand,
  ListTagsForResourceCommand,
  paginateListHealthChecks,
  type HealthCheck,
} from '@aws-sdk/client-route-53';
import pMap from 'p-map';
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { everything } from '../../domain/pages.ts';
import { unlessGone } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { differences, given, inScope, leftoverOf, tagList, tagsOf } from '../cloud/tags.ts';
import type { Effect } from '../frame/effect-types.ts';

type Plan = PlanOf<'health-check'>;

/** The shortest interval that there is; three looks that fail make an endpoint ill. */
const LOOKS = { RequestInterval: 10, FailureThreshold: 3 } as const;

/** Ours is the one whose caller reference is the step's token: asked for again with it, Route 53 answers the same. */
export function healthCheckEffect({
  route53,
}: Pick<Clients, 'route53'>): Effect<Plan, RefOf<'health-check'>> {
  const all = (signal: AbortSignal) =>
    everything(
      paginateListHealthChecks({ client: route53 }, {}, { abortSignal: signal }),
      (page) => page.HealthChecks,
    );
  const ResourceType = 'healthcheck';
  return {
    async describe({ domain, port }, { token, signal }) {
      return (await all(signal))
        .filter(({ CallerReference }) => CallerReference === token)
        .map(({ Id, HealthCheckConfig: config }) => ({
          ...{ ref: { id: given(Id, 'Id') }, owned: true, attempt: 0 },
          mismatch: differences({
            domain: [config?.FullyQualifiedDomainName, domain],
            port: [config?.Port, port],
          }),
        }));
    },

    async create({ domain, port }, { token, signal }) {
      const HealthCheckConfig = {
        ...LOOKS,
        Type: 'TCP',
        FullyQualifiedDomainName: domain,
        Port: port,
      } as const;
      const command = new CreateHealthCheckCommand({ CallerReference: token, HealthCheckConfig });
      const { HealthCheck: made } = await route53.send(command, { abortSignal: signal });
      return { id: given(made?.Id, 'Id') };
    },

    async complete(ref, _plan, { tags, signal }) {
      const command = new ChangeTagsForResourceCommand({
        ResourceType,
        ResourceId: ref.id,
        AddTags: tagList(tags),
      });
      await route53.send(command, { abortSignal: signal });
      return ref;
    },

    remove: ({ id }, _plan, { signal }) =>
      unlessGone(route53.send(new DeleteHealthCheckCommand({ HealthCheckId: id }), { abortSignal: signal })),

    async leftovers(scope, { signal }) {
      const tagged = async ({ Id }: HealthCheck) => {
        const id = given(Id, 'Id');
        const command = new ListTagsForResourceCommand({ ResourceType, ResourceId: id });
        const { ResourceTagSet } = await route53.send(command, { abortSignal: signal });
        return { id, tags: tagsOf(ResourceTagSet?.Tags) };
      };
      return (await pMap(await all(signal), tagged, SOME_AT_ONCE))
        .filter(({ tags }) => inScope(scope, tags))
        .map(({ id, tags }) => leftoverOf({ id }, tags));
    },
  };
}
