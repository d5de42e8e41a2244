import { withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { ACTIVE_AT_ONCE_NOTE, OTHER_ZONE_NOTES } from '../../domain/objects/summary.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import type { RecoveryOutline } from '../../domain/plans/recovery/recover.ts';
import {
  recoveredContentLines,
  recoveryTimeText,
  type RecoveryReport,
} from '../../domain/recovery/report.ts';
import type { RecoverySource } from '../../domain/recovery/source.ts';
import { plannedManifest } from '../../domain/plans/service/new-zone.ts';
import { zoneFactsSchema } from '../../domain/zone/layout/facts.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { signInSecretName } from '../../domain/zone/spec/sign-in.ts';
import { zoneSpecSchema, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { zoneName, zoneNameSchema } from '../../domain/zone/spec/zone-names.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { LATEST_BACKUP_ALIAS } from '../etcd/backups.ts';
import { findRecoverySource, recoveryPlanLines } from '../etcd/recovery-source.ts';
import { requireDocument } from '../input/short-input.ts';
import { findDnsNamesPointingAtZone } from '../zones/environment.ts';
import { readZoneSpec } from '../zones/read-spec.ts';
import { firstFreeZoneIndex } from '../zones/zone-index.ts';
import { documentName } from '../input/yaml-file.ts';
import { prepareCreateZoneFromSpec } from './create-zone.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { computePlan } from '../compute-plan.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';

/**
 * Plans the creation of a zone from a zone file and a backup.
 *
 * @throws {ClientError} or {ZonewrightError} if the new zone could not be built from that backup
 */
export async function prepare(
  sources: RequestDependencies,
  { fromBackup: from, mapRegistry, ...input }: ParsedShortInput<'RecoverZone'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'RecoverZone'>> {
  const file = requireDocument(input, 'spec', what);
  const { context } = sources;
  const wanted = parseBackupReference(from);
  const read = await readZoneSpec(file, () => withAws(context, (aws) => firstFreeZoneIndex(context, aws)));
  const secrets = [signInSecretName(zoneName(read.spec.zone))];
  const source = await findRecoverySource(context, { ...wanted, secrets });
  const creation = await prepareCreateZoneFromSpec(sources, read, documentName(file), source.manifest);
  const { spec, facts } = newZoneOf(creation);
  const manifest = plannedManifest(planZone(spec, facts, nodeUserData), spec, facts);
  const { names } = await withAws(context, (aws) => findDnsNamesPointingAtZone(aws, context, manifest));
  const state = { source, names, mapRegistry };
  const request = await requestOf(sources, state, creation);
  if (creation.needs === undefined) return request;
  const { bake, then } = creation.needs;
  return {
    ...request,
    question: creation.question,
    needs: { bake, then: async (baked) => requestOf(sources, state, await then(baked)) },
  };
}

function parseBackupReference(from: string): { readonly zone: string; readonly backup: string } {
  const [zone = '', backup = LATEST_BACKUP_ALIAS, ...rest] = from.split('/');
  const problem = zoneNameSchema.safeParse(zone).error?.issues[0]?.message;
  if (problem === undefined && backup !== '' && rest.length === 0) return { zone, backup };
  throw new ClientError('usage', `Cannot use --from-backup "${from}"`, {
    expectation: problem ?? `"${zone}" for its newest proven backup, or "${zone}/<backup>"`,
  });
}

const newZoneOf = ({ input }: OperationRequest<'CreateZone'>) => ({
  spec: zoneSpecSchema.parse(input.spec),
  facts: zoneFactsSchema.parse(input.facts),
});

interface RecoveryState {
  readonly source: RecoverySource;
  readonly mapRegistry: string[] | undefined;
  /** DNS names that still point at a lost zone with the new zone's name. */
  readonly names: readonly string[];
}

async function requestOf(
  { context }: RequestDependencies,
  state: RecoveryState,
  creation: OperationRequest<'CreateZone'>,
): Promise<OperationRequest<'RecoverZone'>> {
  const { source, names, mapRegistry } = state;
  const { spec, facts } = newZoneOf(creation);
  const { environment, zone } = creation.input;
  const { backup } = source.backup;
  const input = {
    environment,
    zone,
    bucket: facts.bucket,
    spec,
    facts,
    sourceZone: source.set.zone,
    backup,
    ...(mapRegistry && { mapRegistry }),
  };
  const { outline } = await computePlan(context, 'RecoverZone', input, {
    recoverySource: async () => source,
  });
  const { domain, hash } = outline;
  const approval = creation.needs === undefined ? [`${backup} → ${domain}, plan ${hash.slice(0, 12)}`] : [];
  return {
    type: 'RecoverZone',
    id: `recover-${zone}`,
    question: `Create zone ${domain} from ${backup}?`,
    plan: [creation.plan.trimEnd(), ...planBlocks(outline, state, spec), ...approval].join('\n\n'),
    document: {
      ...outline,
      hash: creation.needs === undefined ? hash : null,
      creation: creation.document,
      namesPointingAtZone: names,
    },
    ...(creation.drawing && { drawing: creation.drawing }),
    hash,
    input: { ...input, ...(creation.input.probeZoneProxy && { probeZoneProxy: true }) },
    provide: async () => creation.provide?.(),
    done: (report) => recoveredText(report, spec),
  };
}

function planBlocks(outline: RecoveryOutline, { source, names }: RecoveryState, spec: ZoneSpec): string[] {
  const droppedResources = (source.manifest.spec.resources ?? [])
    .map(({ name }) => name)
    .filter((name) => !spec.resources?.some((own) => own.name === name));
  const { zone, sourceZone } = outline;
  const lost = [
    ...OTHER_ZONE_NOTES,
    'the contents of data volumes and local disks, and hosts outside EC2',
    'the locks and data that services keep in service discovery',
    'logs and metrics',
    `CAs and keys: ${zone} gets new ones, so the certificates, tokens and kubeconfigs of ${sourceZone} do not work in it`,
    ...(droppedResources.length === 0
      ? []
      : [`the "resources" of ${sourceZone} that this zone file lacks: ${droppedResources.join(', ')}`]),
    'everything that was written after the backup',
  ];
  return [
    recoveryPlanLines(outline, source, spec.region).join('\n'),
    ['Does not come back', ...lost.map((line) => `  ${line}`)].join('\n'),
    !hasPublicDomain(spec)
      ? `Traffic: ${zone} has no public domain and gets new addresses, so you must point your clients at them.`
      : names.length === 0
        ? `Traffic: the environment's DNS records move only when you run "zonewright zone promote ${zone}".`
        : `Traffic: ${names.join(', ')} still point at the name of ${zone}, so requests arrive as soon as it is up, before its services run. Other names move only with "zonewright zone promote ${zone}".`,
    `Note: ${ACTIVE_AT_ONCE_NOTE}.`,
  ];
}

const recoveredText = (report: RecoveryReport, spec: ZoneSpec): string =>
  [
    `${report.zone} is recovered from ${report.backup} in ${recoveryTimeText(report)}`,
    ...recoveredContentLines(report),
    hasPublicDomain(spec)
      ? `send it traffic with "zonewright zone promote ${report.zone}"`
      : `point your clients at the address that "zonewright zone show ${report.zone}" prints`,
  ].join('\n');
