/** Turns the assessment of a zone's or an attached cluster's backups into the issues of `doctor`. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { InputIssue } from '../../domain/errors.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';
import { assessBackupsWith } from '../../planning/etcd/backups.ts';
import { listZoneManifests } from '../../planning/zones/zone-manifests.ts';
import type { SkippedCheckReporter } from './skipping.ts';

export const backupProblemIssues = ({ facts, problems }: BackupAssessment): InputIssue[] =>
  problems.map(({ text }) => ({
    path: facts.zone,
    value: text,
    expected: 'backups without an open problem',
  }));

export const findZoneBackupIssues = (
  context: ZonewrightContext,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> =>
  withAws(context, async (aws) => {
    const manifests = await listZoneManifests(aws, context.store.bucket, ({ message }) => skip(message));
    const active = manifests.filter(({ state }) => state === 'active');
    return (await Promise.all(active.map((zone) => assessBackupsWith(aws, context, zone)))).flatMap(
      backupProblemIssues,
    );
  });
