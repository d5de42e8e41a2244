/** Applies a network plan to the host by running only the commands that differ from the previous plan. */
import { runHostCommand, runInNamespace } from './commands.ts';
import { namespacePath } from './names.ts';
import { LINK_GROUP } from './plan.ts';
import type { LinkEnd, LinkPlan, NamespacePlan, NetworkPlan, ReversibleIpCommand } from './plan.ts';

export const EMPTY_NETWORK_PLAN: NetworkPlan = { namespaces: [], links: [] };

/**
 * Creates new namespaces and links, configures the namespaces, then removes what is no longer in the plan.
 * If a command fails, rolls back to `before` and rethrows.
 */
export async function applyNetworkPlanDiff(before: NetworkPlan, after: NetworkPlan): Promise<void> {
  try {
    await transition(before, after, false);
  } catch (error) {
    // It is unknown which commands ran, so the rollback ignores errors.
    await transition(after, before, true);
    throw error;
  }
}

async function transition(before: NetworkPlan, after: NetworkPlan, lenient: boolean): Promise<void> {
  const known = new Map(before.namespaces.map((each) => [each.name, each]));
  const wanted = new Set(after.namespaces.map((each) => each.name));
  const links = { before: new Set(before.links.map(linkKey)), after: new Set(after.links.map(linkKey)) };
  await create(
    after.namespaces.filter((each) => !known.has(each.name)),
    after.links.filter((link) => !links.before.has(linkKey(link))),
    lenient,
  );
  await settled(after.namespaces.map((each) => updateNamespace(known.get(each.name), each, lenient)));
  await remove(
    before.namespaces.filter((each) => !wanted.has(each.name)),
    before.links.filter((link) => !links.after.has(linkKey(link))),
    lenient,
  );
}

/** Like `Promise.all`, but waits for all tasks to finish before it throws. */
async function settled(tasks: readonly Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(tasks)) if (result.status === 'rejected') throw result.reason;
}

async function create(
  namespaces: readonly NamespacePlan[],
  links: readonly LinkPlan[],
  lenient: boolean,
): Promise<void> {
  if (namespaces.length + links.length === 0) return;
  const script = [
    ...namespaces.flatMap((each) => [`ip netns add ${each.name}`, configure(each)]),
    ipBatch(lenient),
    ...links.map(
      (link) => `link add ${device(link.ends[0])} group ${LINK_GROUP} type veth peer ${device(link.ends[1])}`,
    ),
    'END',
  ];
  await runHostCommand('sh', shell(lenient), { input: script.join('\n'), lenient });
}

const shell = (lenient: boolean): readonly string[] => (lenient ? ['-s'] : ['-es']);
const ipBatch = (lenient: boolean): string => `ip ${lenient ? '-force ' : ''}-batch - <<'END'`;

function configure({ name, settings }: NamespacePlan): string {
  const writes = Object.entries(settings).map(
    ([file, value]) => `[ ! -e ${file} ] || echo ${value} >${file}`,
  );
  return `nsenter --net=${namespacePath(name)} sh -ec 'cd /proc/sys/net; ${writes.join('; ')}'`;
}

const device = ({ namespace, name, macAddress }: LinkEnd): string =>
  [`name ${name}`, macAddress && `address ${macAddress}`, namespace && `netns ${namespace}`]
    .filter(Boolean)
    .join(' ');

async function updateNamespace(
  before: NamespacePlan | undefined,
  after: NamespacePlan,
  lenient: boolean,
): Promise<void> {
  const commands = computeIpCommandDiff(before?.steps ?? [], after.steps);
  const rules = before?.ruleset === after.ruleset ? '' : after.ruleset;
  if (commands.length + rules.length === 0) return;
  const script = [
    ...(rules === '' ? [] : [`nft -f - <<'END'\n${rules}END`]),
    ...(commands.length === 0 ? [] : [`${ipBatch(lenient)}\n${commands.join('\n')}\nEND`]),
  ];
  await runInNamespace(after.name, 'sh', shell(lenient), { input: script.join('\n'), lenient });
}

/** The commands that turn one list of steps into another: removals in reverse order, then additions in order. */
export function computeIpCommandDiff(
  before: readonly ReversibleIpCommand[],
  after: readonly ReversibleIpCommand[],
): readonly string[] {
  const had = new Set(before.map((step) => step.add));
  const has = new Set(after.map((step) => step.add));
  // `ip … replace` swaps an entry atomically. Removing the old one first would drop packets.
  const replaced = new Set(after.map((step) => step.remove));
  const gone = before.filter(
    (step) => !has.has(step.add) && step.remove !== undefined && !replaced.has(step.remove),
  );
  return [
    ...gone.toReversed().map((step) => step.remove ?? ''),
    ...after.filter((step) => !had.has(step.add)).map((step) => step.add),
  ];
}

async function remove(
  namespaces: readonly NamespacePlan[],
  links: readonly LinkPlan[],
  lenient: boolean,
): Promise<void> {
  if (namespaces.length + links.length === 0) return;
  const script = [
    ...links.map(
      ({ ends: [end] }) =>
        `ip ${end.namespace === undefined ? '' : `-n ${end.namespace} `}link del ${end.name}`,
    ),
    ...namespaces.map((each) => `ip netns del ${each.name}`),
  ];
  await runHostCommand('sh', shell(lenient), { input: script.join('\n'), lenient });
}

const linkKey = (link: LinkPlan): string => link.ends.map(device).join(' = ');
