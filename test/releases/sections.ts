/** The text files that describe a release's surface, each with the function that produces its lines. */
import { documentLines } from './document-fields.ts';
import { borderActivityLines, commandLines, fileKeyLines, inputLines, workflowLines } from './surface.ts';

export const SECTIONS = {
  commands: commandLines,
  workflows: workflowLines,
  'input-fields': inputLines,
  'json-fields': documentLines,
  'file-keys': fileKeyLines,
  'border-activities': borderActivityLines,
} as const satisfies Record<string, (checkout: string) => string[] | Promise<string[]>>;

export type Section = keyof typeof SECTIONS;
