import { redactUrls } from '../domain/text/url-credentials.ts';

export interface DescribedPlan {
  readonly plan: string;
  readonly destroys?: readonly string[] | undefined;
}

/** The plan as an approver reads it: what it destroys comes first, and credentials in URLs are masked. */
export function planTextForApprover({ destroys = [], plan }: DescribedPlan): string {
  const losses = destroys.length === 0 ? [] : ['This destroys:', ...destroys.map((line) => `  ${line}`), ''];
  return redactUrls([...losses, plan].join('\n'));
}
