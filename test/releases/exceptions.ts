/**
 * Lines of the previous release's surface that today's code lacks on purpose. `surface.test.ts` fails for any other, and for
 * an entry here that matches nothing. A new entry needs a reason why no program breaks, or an upgrade step in `docs/releases/`.
 */
import type { Section } from './sections.ts';

export interface Exception {
  readonly section: Section;
  readonly lines: RegExp;
  readonly reason: string;
}

const DEPRECATED = 'It was deprecated. The release notes name its replacement.';
const STATEFUL_SETS = 'Only Kubernetes manifests that ran as StatefulSets had it.';

export const EXCEPTIONS: readonly Exception[] = [
  { section: 'commands', lines: /^zonewright op skip\b/, reason: DEPRECATED },
  { section: 'commands', lines: /^zonewright service list --zone /, reason: DEPRECATED },
  { section: 'workflows', lines: /^workflow LookAtPodTemplates$/, reason: STATEFUL_SETS },
  { section: 'json-fields', lines: /^result of LookAtPodTemplates /, reason: STATEFUL_SETS },
  {
    section: 'json-fields',
    lines: /^plan of (ApplyServices \.plan\.\w+\[\]|RollingServiceUpdate \.plan)\.former\b/,
    reason: STATEFUL_SETS,
  },
  {
    section: 'json-fields',
    lines:
      /^plan of (ApplyServices|RollingServiceUpdate) \S+\.object\.spec\.template\.spec\.(serviceAccountName|subdomain|volumes\[\]\.(image|persistentVolumeClaim)|containers\[\]\.(ports\[\]\.(hostPort|protocol)|securityContext\.capabilities\.add)|initContainers\[\]\.(ports|volumeMounts\[\]\.readOnly))\b/,
    reason: STATEFUL_SETS,
  },
  {
    section: 'json-fields',
    lines:
      /^plan of (CreateZone|MigrateZone|NodeJoin|NodeReplace|UpdateZone) \S+\[\]\.plan\.(former|stage|wanted)\b/,
    reason:
      'The type of a step allowed the fields of the kind "service-objects", which these plans never had.',
  },
  { section: 'file-keys', lines: /^slack-policy \.temporalUi$/, reason: DEPRECATED },
  { section: 'json-fields', lines: /^backups\/1 \.backups\[\]\.snapshot\.hashes\b/, reason: DEPRECATED },
  { section: 'json-fields', lines: /^outcomes\/1 \.joins\b/, reason: DEPRECATED },
  { section: 'json-fields', lines: /^scheduled\/1 \.retention\b/, reason: DEPRECATED },
  { section: 'json-fields', lines: /^start\/1 \.(createdAt|domain|state)$/, reason: DEPRECATED },
  {
    section: 'json-fields',
    lines: /^plan of BakeAmi \.content\.(rootDevice|recipe\.test)\b/,
    reason: DEPRECATED,
  },
  { section: 'json-fields', lines: /^plan of EtcdRestore \.needs\b/, reason: DEPRECATED },
  { section: 'json-fields', lines: /^plan of NodeRemove \.load\.blocked\[\]\.budget$/, reason: DEPRECATED },
  {
    section: 'json-fields',
    lines: /^plan of (ApplyServices \.plan\.rolls\[\]|RollingServiceUpdate \.plan)\.(change|shape\.group)\b/,
    reason: DEPRECATED,
  },
  {
    section: 'input-fields',
    lines: /^NodeReplace \.(onlyOff|orSilent)$/,
    reason: 'Only the zone watch set them, and no page of the manual names them.',
  },
  {
    section: 'json-fields',
    lines: /^(zone|health)\/1 \.releases\[\]\.activities\b/,
    reason: "A border's release now decides what it can do, and not a list of its activities.",
  },
  {
    section: 'json-fields',
    lines: /^result of (LookAtApplication \.namespace|LookAtGenerations \.\*\.known)$/,
    reason: 'They only told a client what an old border lacks. No command prints them.',
  },
  {
    section: 'json-fields',
    lines: /^plan of MigrateZone \.(bootstrap|oldKeeper|oldOperations)\b/,
    reason: 'They described steps that only zones of 0.1.0 needed.',
  },
];
