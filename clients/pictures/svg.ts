/** SVG primitives. Each drawing has its own background, so it is readable on both dark and light pages. */
import { printableLines } from '../../domain/text/printable.ts';
import { toSingleLineCell, displayWidth, cutToColumns } from '../../planning/text/columns.ts';

export const TEXT_COLOR = '#1f2933';
export const MUTED_COLOR = '#52606d';
export const BACKGROUND_COLOR = '#ffffff';
const FONT = `font-family="Helvetica, Arial, 'Liberation Sans', sans-serif"`;

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** Wraps shapes in a complete SVG document. @param about the accessible label for screen readers */
export const svgDocument = ({ width, height }: Size, about: string, shapes: readonly string[]): string =>
  [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" ${FONT} role="img" aria-label="${escapeXml(about)}">`,
    `<defs><marker id="tip" viewBox="0 0 10 10" refX="9" refY="5" markerWidth="7" markerHeight="7" orient="auto"><path d="M0 1 9 5 0 9z" fill="${MUTED_COLOR}"/></marker></defs>`,
    `<rect width="${width}" height="${height}" rx="12" fill="${BACKGROUND_COLOR}"/>`,
    ...shapes,
    '</svg>\n',
  ].join('\n');

const ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' };
/** Matches lone surrogates and the noncharacters U+FFFE and U+FFFF, which XML cannot represent. */
const NOT_IN_XML = /[\p{Cs}\ufffe\uffff]/gu;

/** Escapes text for an element or a quoted attribute of SVG and HTML. */
export const escapeXml = (words: string): string =>
  printableLines(words)
    .replace(NOT_IN_XML, '\ufffd')
    .replace(/[&<>"]/g, (one) => ENTITIES[one] ?? one);

/** Renders an SVG text element. @param more additional attributes, with a leading space */
export const svgText = (
  x: number,
  y: number,
  size: number,
  color: string,
  words: string,
  more = '',
): string => `<text x="${x}" y="${y}" font-size="${size}" fill="${color}"${more}>${escapeXml(words)}</text>`;

export const svgArrow = (path: string, more = ''): string =>
  `<path d="${path}" stroke="${MUTED_COLOR}" stroke-width="1.6"${more} marker-end="url(#tip)"/>`;

/** Estimates an upper bound of a text's width in pixels, assuming DejaVu Sans, the widest likely fallback font. */
export const textWidth = (words: string, size: number): number =>
  Math.ceil(displayWidth(toSingleLineCell(words)) * size * 0.64);

/** Truncates text to fit the given width. */
export const truncateToWidth = (words: string, size: number, maxWidth: number): string =>
  cutToColumns(toSingleLineCell(words), Math.max(1, Math.floor(maxWidth / (size * 0.64))));
