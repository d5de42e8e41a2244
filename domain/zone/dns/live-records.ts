/** Which names of an environment lead to a zone, whoever has put them there and wherever they are kept. */
import type { Dns } from '../../network/dns.ts';
import { ZonewrightError } from '../../errors.ts';
import type { RecordSetSeen } from './environment-records.ts';
import type { ZoneManifest } from '../state/manifest.ts';
import { namesTo } from '../operations/promote.ts';
import { reachOf } from '../layout/endpoints.ts';

export interface StillLed {
  /** The first of them. */
  readonly names: readonly string[];
  /** Where the records are not in the zone's account, and only DNS could be asked: whether it has answered. */
  readonly elsewhere?: 'answered' | 'silent';
}

export interface NameSources {
  /** None where the hosted zone is gone. */
  readonly recordSets: (hostedZoneId: string) => Promise<readonly RecordSetSeen[]>;
  readonly dns: Pick<Dns, 'resolve'>;
  readonly signal: AbortSignal;
}

/** More names than this say nothing to anybody. */
const MOST = 20;

/**
 * Reads the environment's hosted zone; where that is kept elsewhere, asks DNS for the wildcard, the domain itself and `known`.
 * A DNS that is silent keeps no zone from being destroyed: nothing could override that.
 */
export async function stillLed(
  manifest: ZoneManifest,
  sources: NameSources,
  known: readonly string[] = [],
): Promise<StillLed> {
  const { environment, facts } = manifest;
  if (facts?.environmentHostedZoneId !== undefined) {
    const names = namesTo(manifest, await sources.recordSets(facts.environmentHostedZoneId));
    return { names: [...new Set(names)].slice(0, MOST) };
  }
  const asked = [...new Set([`*.${environment}`, environment, ...known])];
  const found = await Promise.all(asked.map((name) => resolvesTo(manifest, name, sources)));
  return {
    names: asked.filter((_, at) => found[at]).slice(0, MOST),
    elsewhere: found.includes(undefined) ? 'silent' : 'answered',
  };
}

/** Undefined where nobody answers. Any name has the answer of a wildcard. */
async function resolvesTo(
  manifest: ZoneManifest,
  name: string,
  { dns, signal }: NameSources,
): Promise<boolean | undefined> {
  const { name: border, publicIps } = reachOf(manifest);
  const some = name.replace('*', 'any-name');
  try {
    if ((await dns.resolve(some, 'CNAME', signal)).includes(border)) return true;
    return (await dns.resolve(some, 'A', signal)).some((address) => publicIps.includes(address));
  } catch (error) {
    if (error instanceof ZonewrightError) return undefined;
    throw error;
  }
}

/** Why a zone must stay; nothing where no name is known to lead to it. */
export const stillLedText = ({ names }: StillLed): string | undefined =>
  names.length === 0 ? undefined : `records of its environment lead to it: ${names.join(', ')}`;

/** What nobody here could see of the names, for those who approve; nothing where all records were read. */
export function unseenText(zone: string, { elsewhere }: StillLed): string | undefined {
  if (elsewhere === undefined) return undefined;
  const why =
    elsewhere === 'silent'
      ? 'DNS does not answer, so any of them'
      : 'DNS was asked for the wildcard, the domain and "environment.names" alone, so others';
  return `names of the environment are kept elsewhere, and ${why} may lead to ${zone}`;
}
