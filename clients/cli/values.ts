/** Values that a person may mean, by what an argument or an option calls them. Each loads no more than it needs. */
import { withTemporal } from '../../connections/session.ts';
import { nameOf } from './op-show.ts';

type Given = Readonly<Record<string, string>>;

const VALUES: Readonly<Record<string, (given: Given) => Promise<readonly string[]> | 'files'>> = {
  file: () => 'files',
  'recipe-folder': () => 'files',
  context: async () => (await import('../../connections/contexts.ts')).contextNames(),
  role: async () => (await import('../../domain/zone/join.ts')).JOINING_ROLES,
  type: async () => Object.keys((await import('../../domain/operations.ts')).operations),
  zone: async () => {
    const { withAws } = await import('../../connections/aws.ts');
    const { loadContext } = await import('../../connections/contexts.ts');
    const { listManifests } = await import('../zones/manifests.ts');
    const context = loadContext();
    // A warning would garble the shell's completion.
    const manifests = await withAws(context, (aws) =>
      listManifests(aws, context.store.bucket, () => undefined),
    );
    return manifests.filter(({ state }) => state !== 'destroyed').map(({ zone }) => zone);
  },
  node: async ({ zone = '' }) => {
    const { findZone } = await import('../zones/find-zone.ts');
    const { machineNames } = await import('../../domain/zone/manifest.ts');
    return machineNames(await findZone(zone));
  },
  service: async ({ zone }) => {
    const { loadContext } = await import('../../connections/contexts.ts');
    const { readGround } = await import('../services/ground.ts');
    return Object.keys((await readGround(loadContext(), zone)).recorded);
  },
  secret: async () => {
    const { loadContext } = await import('../../connections/contexts.ts');
    return (await import('../secrets/store.ts')).secretNames(loadContext());
  },
  backup: async ({ zone = '' }) => {
    const { loadContext } = await import('../../connections/contexts.ts');
    const { backupsOf } = await import('../etcd/backups.ts');
    return (await backupsOf(loadContext(), zone)).map(({ backup }) => backup);
  },
  operation: async () => (await openOperations()).map(nameOf),
  choice: async ({ operation }) =>
    (await openOperations()).find(({ id }) => id === operation)?.said?.question?.choices ?? [],
  /** Of operations, also of those that have ended. */
  run: async () => (await operations({ all: true })).map(nameOf),
  schedule: async () => {
    const { listSchedules } = await import('../operations/read-schedules.ts');
    return (await withTemporal(({ client }) => listSchedules(client))).map(({ id }) => id);
  },
};

async function operations(filter: { readonly all?: boolean }) {
  const { listOperations } = await import('../operations/operations.ts');
  return withTemporal(({ client }) => listOperations(client, { ...filter, limit: 100 }));
}
const openOperations = () => operations({});

/**
 * @param name as an argument is called: `zone`, `operation`
 * @param given what stands before it, by such names
 */
export async function valuesOf(name: string, given: Given): Promise<readonly string[] | 'files'> {
  try {
    return (await VALUES[name]?.(given)) ?? [];
  } catch {
    // Nobody has asked for anything yet: whoever runs the command is told what is wrong.
    return [];
  }
}
