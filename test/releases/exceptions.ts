/**
 * Lines of a release's surface that today's code lacks on purpose. `surface.test.ts` fails for any other, and for an entry
 * here that matches nothing. A new entry needs a reason why no program breaks, or an entry on its release's page in `docs/releases/`.
 */
import type { Section } from './sections.ts';

export interface Exception {
  readonly releases: readonly string[];
  readonly section: Section;
  readonly lines: RegExp;
  readonly reason: string;
}

export const EXCEPTIONS: readonly Exception[] = [
  {
    releases: ['0.4.0'],
    section: 'json-fields',
    lines: /^plan of charts\.ts /,
    reason: "No command printed these. The recorder took a chart's YAML document for the document of a plan.",
  },
  {
    releases: ['0.3.0'],
    section: 'file-keys',
    lines: /^zone \.(backups\.keep|certificates): choice false$/,
    reason: 'It never turned retention or certificates off: it was read as the defaults.',
  },
  {
    releases: ['0.1.0', '0.2.0'],
    section: 'commands',
    lines: /^zonewright start --file <value>: default /,
    reason: 'The default is the same file. The command applies it, so that help shows no path.',
  },
  {
    releases: ['0.1.0'],
    section: 'commands',
    lines: /^zonewright etcd backup --keep-\w+ <value>: default /,
    reason: "Since 0.2.0 a flag that is left out keeps the zone's rule, whose default is the same number.",
  },
  {
    releases: ['0.1.0'],
    section: 'commands',
    lines: /^zonewright op list --state <value>: choice (done|failed|cancelled|terminated|timed out)$/,
    reason: 'Still accepted, but hidden from the list of choices; deprecated.test.ts runs each.',
  },
  {
    releases: ['0.1.0'],
    section: 'commands',
    lines:
      /^zonewright service (apply|roll) --on-failure <value>: (choice (ask|keep|roll-back)|default "ask")$/,
    reason: 'Still accepted, and checked with the other start options; deprecated.test.ts runs each.',
  },
  {
    releases: ['0.1.0'],
    section: 'input-fields',
    lines: /^(\w+ \.under$|BakeAmi \.content\.(rootDevice|recipe\.test)\b|ApplyServices \.services\.\*\.)/,
    reason: 'Still accepted: migrateDeprecatedInput translates them before the schema sees them.',
  },
  {
    releases: ['0.1.0'],
    section: 'json-fields',
    lines: /^result of ApplyServices \.rolled\[\]\./,
    reason: 'The releases contradict each other: the items of "rolled" are strings since 0.2.0.',
  },
  {
    releases: ['0.1.0'],
    section: 'json-fields',
    lines: /^outcomes\/1 \.joins\[\]\./,
    reason: 'Still printed: the items are outcome/1 documents, whose fields are compared under that name.',
  },
  {
    releases: ['0.1.0'],
    section: 'json-fields',
    lines: /^plan of (CreateZone|NodeJoin) .*\.plan\.encryptedRoot\b/,
    reason: 'The type allowed it, but only the steps of a bake ever had it, and no command printed those.',
  },
  {
    releases: ['0.1.0'],
    section: 'border-activities',
    lines: /^(etcd\.members|service\.(healthy|projected|running|unrouted))$/,
    reason: 'Only the workflows of 0.1.0 call them, and those cannot run on later workers.',
  },
];
