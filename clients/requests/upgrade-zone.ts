import { withAws } from '../../connections/aws.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { duration } from '../../domain/durations.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { planUpgrade, type UpgradeState, type UpgradePlan } from '../../domain/upgrade.ts';
import { mustBeRecreatable, type ClusterMade } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { zoneFactsSchema } from '../../domain/zone/layout/facts.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { zoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { unseenText, type StillLed } from '../../domain/zone/dns/live-records.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { readZoneStateIn } from '../services/zone-state.ts';
import { namesLedTo, recordSetsOf } from '../zones/environment.ts';
import { activeZone } from '../zones/find-zone.ts';
import { firstFree } from '../zones/index-of-zone.ts';
import { lookAtClusterMade } from '../zones/inspect.ts';
import { readZoneSpec, type ReadZoneSpec } from '../zones/read-spec.ts';
import { requestCreation } from './create-zone.ts';
import { goingIn, goingText } from './destroy-zone.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import type { Sources } from './sources.ts';
import { clusterMadeIn, endingLines } from './zone-ending.ts';

export interface UpgradeOptions {
  /** The new zone; without it as the old one. */
  readonly file?: string;
  /** Id of an image that it has instead of its file's. */
  readonly image?: string;
  /** Milliseconds. */
  readonly soak?: number;
  readonly loseVolumes?: boolean;
}

const SOAK_MS = 10 * 60_000;
const LOOKS = 3;

/** @throws {InvalidInput} or {ZonewrightError} `Conflict`, before anything is made, where the new zone cannot take the place */
export async function prepareUpgradeZone(
  sources: Sources,
  name: string,
  { file, image, soak = SOAK_MS, loseVolumes = false }: UpgradeOptions,
): Promise<OperationRequest<'UpgradeZone'>> {
  const { context } = sources;
  const { bucket } = context.store;
  const manifest = await activeZone(name, context);
  const free = await withAws(context, (aws) => firstFree(context, aws));
  const where = file ?? `a zone like ${manifest.zone}`;
  const read = await wantedZone(manifest, free, { file, image });
  if (read.spec.zone === manifest.spec.zone) {
    const expected = `another number than that of the zone that is replaced; ${free} is free`;
    throw new InvalidInput(where, [{ path: 'zone', value: read.spec.zone, expected }]);
  }
  const creation = await requestCreation(sources, read, where);
  const inCluster = await (loseVolumes ? clusterMadeIn : mustLoseNothing)(sources, manifest.zone);
  const old = await withAws(context, async (aws): Promise<UpgradeState & Seen> => {
    const hostedZoneId = manifest.facts?.environmentHostedZoneId;
    const sets = hostedZoneId === undefined ? [] : await recordSetsOf(aws, hostedZoneId);
    const led = await namesLedTo(aws, context, manifest);
    return { manifest, ground: await readZoneStateIn(aws, bucket, manifest), sets, led, inCluster };
  });
  const { names = [] } = context.environment;
  const wish = { bucket, names, soakMs: soak, loseVolumes };
  const request = requestOf(old, creation, wish);
  if (creation.needs === undefined) return request;
  const { bake, then } = creation.needs;
  return {
    ...request,
    question: creation.question,
    needs: { bake, then: (baked) => requestOf(old, then(baked), wish) },
  };
}

type Wish = Pick<OperationRequest<'UpgradeZone'>['input'], 'bucket' | 'loseVolumes'> & {
  readonly names: readonly string[];
  readonly soakMs: number;
};

function requestOf(
  old: UpgradeState & Seen,
  creation: OperationRequest<'CreateZone'>,
  wish: Wish,
): OperationRequest<'UpgradeZone'> {
  const { zone, domain, environment } = old.manifest;
  const { spec, facts } = creation.input;
  const given = { spec: zoneSpecSchema.parse(spec), facts: zoneFactsSchema.parse(facts) };
  const plan = planUpgrade(old, { ...given, ...wish }, nodeUserData);
  const going = goingIn(old.manifest);
  return operationRequest({
    type: 'UpgradeZone',
    id: `upgrade-${zone}`,
    question: `Put ${plan.domain} in the place of ${domain}?`,
    plan: [
      creation.plan.trimEnd(),
      changesText(plan, environment, old),
      `Then, once somebody approves it, ${domain} is destroyed with its ${going.flat().length} parts:\n${goingText(going)}`,
      endingLines(old.manifest, plan.services, old.inCluster).join('\n'),
      `${domain} → ${plan.domain}, plan ${plan.hash.slice(0, 12)}`,
    ].join('\n\n'),
    document: {
      ...plan,
      creation: creation.document,
      destroys: going,
      notMoved: notMoved(plan, old.led),
      inCluster: old.inCluster ?? null,
    },
    ...(creation.picture && { picture: creation.picture }),
    hash: plan.hash,
    input: { environment, zone, ...given, ...wish, names: [...wish.names] },
    provide: async () => creation.provide?.(),
    done: upgradedText,
  });
}

/** The zone's own file or the old zone's specification, each with the image that was asked for. */
async function wantedZone(
  { zone, spec }: ZoneManifest,
  free: number,
  { file, image }: { readonly file: string | undefined; readonly image: string | undefined },
): Promise<ReadZoneSpec> {
  if (file === undefined && image === undefined)
    throw new ClientError(EXIT.usage, `Cannot upgrade zone "${zone}": nothing says to what`, {
      expectation: '--file with the new zone, or --image for one like the old with another image',
    });
  if (file === undefined && spec.resources !== undefined)
    throw new ClientError(
      EXIT.usage,
      `Cannot make a zone like "${zone}": only its file leads to its initial resources`,
      {
        expectation: '--file with the new zone',
      },
    );
  if (file === undefined && spec.network.cidr !== undefined)
    throw new ClientError(
      EXIT.usage,
      `Cannot make a zone like "${zone}": two zones cannot both have the range ${spec.network.cidr}`,
      {
        expectation: '--file with the new zone, which has another network.cidr',
      },
    );
  const read =
    file === undefined ? { spec: { ...spec, zone: free } } : await readZoneSpec(file, async () => free);
  if (image === undefined) return read;
  return { spec: parse(zoneSpecSchema, { ...read.spec, image: { id: image } }, '--image') };
}

async function mustLoseNothing(sources: Sources, zone: string): Promise<ClusterMade> {
  const client = await sources.temporal();
  // A busy worker may be silent for a moment, and nobody shall say so lightly that volumes may be lost.
  for (let look = 0; look < LOOKS; look++) {
    const made = await lookAtClusterMade(client, zone);
    if (made === undefined) continue;
    mustBeRecreatable(zone, made);
    return made;
  }
  throw new ClientError(
    EXIT.refused,
    `Cannot tell which volumes "${zone}" has: its worker is silent, or of an earlier version`,
    {
      expectation: 'an answer, or --lose-volumes',
    },
  );
}

// What the plan of an upgrade says between the zone that is made and the one that goes, and what came of it.

/** What is looked up in the old zone for people alone: it may change meanwhile, and is no part of the plan's hash. */
export interface Seen {
  readonly led: StillLed;
  /** Undefined where nobody could tell. */
  readonly inCluster: ClusterMade | undefined;
}

/** Names that lead to the old zone, and that somebody else has to move. */
const notMoved = (plan: UpgradePlan, { names }: StillLed): string[] =>
  names.filter((name) => !plan.names.includes(name));

/** What moves to the new zone, and what does not. */
function changesText(plan: UpgradePlan, environment: string, { led, inCluster }: Seen): string {
  const { zone, domain, services, soakMs } = plan;
  const stay = notMoved(plan, led);
  const lost = inCluster === undefined ? `whichever ${zone} has; nobody there says which` : inCluster.kept;
  return [
    services.length === 0
      ? `Services: ${zone} runs none`
      : `Services: as they run in ${zone} then: ${services.join(', ')}`,
    `Names: ${namesText(plan, environment, led)}`,
    ...(stay.length === 0
      ? []
      : [
          `Not moved: ${stay.join(', ')}; lead them to border.${domain} once it serves: until then ${zone} is not destroyed`,
        ]),
    ...(lost === undefined ? [] : [`Volumes: given up by --lose-volumes: ${lost}`]),
    `Watched: for ${duration(soakMs)}; until ${zone} is being destroyed, an abort goes back`,
  ].join('\n');
}

function namesText({ zone, to, names }: UpgradePlan, environment: string, led: StillLed): string {
  if (names.length > 0) return `${names.join(', ')} lead to ${to}, no longer to ${zone}`;
  return `none is moved: ${unseenText(zone, led) ?? `*.${environment} is not led to border.${zone}.${environment}`}`;
}

const upgradedText = ({ zone, to, names, destroyed }: ResultOf<'UpgradeZone'>): string =>
  [
    `${to} has taken the place of ${zone}${names.length === 0 ? '' : `: ${names.join(', ')} lead there`}`,
    destroyed ? `${zone} is gone` : `${zone} is still there; "zonewright zone destroy ${zone}" ends it`,
  ].join('\n');
