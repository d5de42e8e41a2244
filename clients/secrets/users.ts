import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { secretNamesUsedByMetricGates } from '../../domain/services/state/gate-secrets.ts';
import { committedVersionOf } from '../../domain/services/state/committed.ts';
import { secretsOf } from '../../domain/services/state/record.ts';
import { nearestWord } from '../../domain/text/spelling.ts';
import { signInSecretName } from '../../domain/zone/spec/sign-in.ts';
import { readZoneStates } from '../../planning/zones/zone-state.ts';
import { listSecretNames } from '../../planning/secrets/store.ts';
import type { OnUnreadable } from '../../domain/store/formats.ts';

/** Maps each secret to the services and routers of active zones that use it, e.g. `web of zone03`. */
export async function findSecretConsumers(
  context: ZonewrightContext,
  onUnreadable?: OnUnreadable,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const uses = (await readZoneStates(context, onUnreadable)).flatMap(({ zone, hasSignIn, recorded }) => [
    ...(hasSignIn ? [{ name: signInSecretName(zone), user: `the router of ${zone}` }] : []),
    ...Object.entries(recorded).flatMap(([service, one]) =>
      [
        ...new Set([
          ...secretsOf(one).map(({ name }) => name),
          ...secretNamesUsedByMetricGates([one.spec, committedVersionOf(one).spec]),
        ]),
      ].map((name) => ({
        name,
        user: `${service} of ${zone}`,
      })),
    ),
  ]);
  const byName = Map.groupBy(uses, ({ name }) => name);
  return new Map([...byName].map(([name, all]) => [name, all.map(({ user }) => user)]));
}

/** Checks that a secret can be removed. @throws {ClientError} if it does not exist or is in use */
export async function assertSecretUnused(context: ZonewrightContext, name: string): Promise<void> {
  const names = await listSecretNames(context);
  if (!names.includes(name)) {
    const nearest = nearestWord(name, names);
    const known =
      names.length === 0
        ? 'the name of a stored secret, but no secrets are stored'
        : `one of ${names.join(', ')}`;
    throw new ClientError('usage', `Cannot find secret "${name}"`, {
      expectation: nearest === undefined ? known : `did you mean "${nearest}"?`,
    });
  }
  const users = (await findSecretConsumers(context)).get(name) ?? [];
  if (users.length > 0)
    throw new ClientError(
      'refused',
      `Cannot remove secret "${name}": ${users.join(', ')} need${users.length > 1 ? '' : 's'} it`,
      {
        expectation: 'no service that uses it; remove it from those services and apply them first',
      },
    );
}
