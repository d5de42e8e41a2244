import { readFileSync, writeFileSync } from 'node:fs';
import { isScalar, isSeq, parseDocument, isCollection } from 'yaml';
import { ClientError } from '../../connections/errors.ts';

/** Comments and other keys stay. @throws {ClientError} before anything is written, if the list has an anchor */
export function setListInZoneFile(file: string, path: readonly string[], values: readonly string[]): void {
  try {
    const before = readFileSync(file, 'utf8');
    const document = parseDocument(before);
    const nodes = path.map((_, at) => document.getIn(path.slice(0, at + 1)));
    if (nodes.some((node) => isCollection(node) && node.anchor !== undefined))
      throw new Error('another key could refer to it');
    const list = document.getIn(path);
    if (isSeq(list))
      list.items = values.map(
        (value) => list.items.find((item) => isScalar(item) && item.value === value) ?? value,
      );
    else document.setIn(path, document.createNode(values, { flow: true }));
    const text = file.endsWith('.json')
      ? `${JSON.stringify(document, null, 2)}\n`
      : document.toString({ lineWidth: 0, flowCollectionPadding: false });
    writeFileSync(file, before.includes('\r\n') ? text.replaceAll(/\r?\n/g, '\r\n') : text);
  } catch (cause) {
    throw new ClientError('usage', `Cannot set "${path.join('.')}" to [${values.join(', ')}] in "${file}"`, {
      cause,
      expectation:
        'a zone file that can be written, and that has no YAML anchor there; or make the change yourself',
    });
  }
}
