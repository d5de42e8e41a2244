/** Writes Kubernetes objects as YAML that kubectl reads back unchanged. */
import { Document, visit } from 'yaml';
import type { ClusterObject } from './object.ts';

/** Characters that a YAML parser refuses or changes, or that a terminal would act on. */
const UNPRINTABLE = /(?!\n)[\p{C}\p{Zl}\p{Zp}]/gu;
/** Go's parser reads more forms as numbers than YAML 1.1 does, such as `0o17`. */
const NEEDS_QUOTES = /^[-+.\d=\s]|^<<$/;

const escape = (character: string): string =>
  `\\U${(character.codePointAt(0) ?? 0).toString(16).padStart(8, '0')}`;

export const manifestsYaml = (objects: readonly ClusterObject[]): string =>
  objects.map((object) => `---\n${yamlOf(object)}`).join('');

function yamlOf({ apiVersion, kind, metadata, ...content }: ClusterObject): string {
  // kubectl reads YAML 1.1, in which `yes` and `on` are booleans.
  const document = new Document(
    { apiVersion, kind, metadata, ...content },
    { version: '1.1', aliasDuplicateObjects: false },
  );
  visit(document, {
    Scalar(_key, node) {
      if (
        typeof node.value === 'string' &&
        (NEEDS_QUOTES.test(node.value) || node.value.search(UNPRINTABLE) >= 0)
      )
        node.type = 'QUOTE_DOUBLE';
    },
  });
  return document.toString({ lineWidth: 0, doubleQuotedAsJSON: true }).replace(UNPRINTABLE, escape);
}
