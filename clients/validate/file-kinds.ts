/** The kinds of file that `zonewright validate` checks. This module imports nothing, because the help needs it. */
export const FILE_KINDS = ['zone', 'services', 'recipe', 'context', 'pki'] as const;
export type FileKind = (typeof FILE_KINDS)[number];
