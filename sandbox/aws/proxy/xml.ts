/** Converts between XML and plain objects, so rules can edit the emulator's responses. */
import XMLBuilder from 'fast-xml-builder';
import { XMLParser } from 'fast-xml-parser';
import { isRecord } from '../../../domain/unknown-values.ts';

export type XmlValue = string | XmlObject | readonly XmlValue[] | undefined;
export interface XmlObject {
  [name: string]: XmlValue;
}
/** The root element's name and content. Attributes are fields that start with `@`. */
export interface XmlDocument {
  name: string;
  fields: XmlObject;
}

const parser = new XMLParser({
  ignoreAttributes: false,
  attributeNamePrefix: '@',
  parseTagValue: false,
  parseAttributeValue: false,
  ignoreDeclaration: true,
  htmlEntities: true,
  isArray: (name) => name === 'item' || name === 'member',
});

// The builder's own escaping leaves carriage returns as they are, and XML parsers would read them as line feeds.
const builder = new XMLBuilder({
  ignoreAttributes: false,
  attributeNamePrefix: '@',
  suppressBooleanAttributes: false,
  processEntities: false,
  tagValueProcessor: (_name, value) => escapeXml(String(value)),
  attributeValueProcessor: (_name, value) => escapeXml(String(value)),
});

export function parseXml(text: string): XmlDocument {
  const [entry] = Object.entries(parser.parse(text) as XmlObject);
  if (entry === undefined) throw new Error(`Cannot read XML "${text.slice(0, 80)}": expected a root element`);
  const [name, fields] = entry;
  return { name, fields: isXmlObject(fields) ? fields : {} };
}

export function renderXml(document: XmlDocument): string {
  return `<?xml version="1.0" encoding="UTF-8"?>\n${builder.build({ [document.name]: document.fields })}`;
}

function escapeXml(text: string): string {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
    .replaceAll('\r', '&#13;');
}

export const isXmlObject = (value: unknown): value is XmlObject => isRecord(value);

/** Reads a field as a list of objects: its `<item>` or `<member>` children, or repeated elements. Empty if missing. */
export function xmlItems(fields: XmlObject | undefined, name: string): XmlObject[] {
  const value = fields?.[name];
  const list = isXmlObject(value) ? (value['item'] ?? value['member'] ?? value) : (value ?? []);
  return (Array.isArray(list) ? list : [list]).filter(isXmlObject);
}

export function xmlText(fields: XmlObject | undefined, ...path: string[]): string | undefined {
  let value: XmlValue = fields;
  for (const name of path) value = isXmlObject(value) ? value[name] : undefined;
  return typeof value === 'string' && value !== '' ? value : undefined;
}

export function xmlChild(fields: XmlObject | undefined, name: string): XmlObject {
  const value = fields?.[name];
  return isXmlObject(value) ? value : {};
}

/** Like `textOf`, for a field that should always be present. Returns an empty string if it is not. */
export const xmlTextOrEmpty = (fields: XmlObject, name: string): string => xmlText(fields, name) ?? '';
