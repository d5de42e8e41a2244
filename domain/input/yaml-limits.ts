/**
 * Checks the limits of a YAML text on its lexemes, before it is parsed: the parser takes several times the lexer's time
 * and memory. For valid YAML no count here is above the exact one, which `yaml.ts` takes from the parsed nodes. The
 * counts leave out the entries that a merge adds, the implicit map in `[a: b]`, and aliases of an empty value.
 */
import { CST, Lexer } from 'yaml';
import { USER_INPUT_LIMITS } from './limits.ts';

/** Creates the error for a limit that is exceeded at an offset in the text. */
type Refuse = (limit: keyof typeof USER_INPUT_LIMITS, at: number) => Error;

/** The size of a node with its aliases expanded. */
export interface ExpandedNodeSize {
  values: number;
  characters: number;
  depth: number;
}

/** Lexeme types that do not count toward the token limit: each token has at most one of them, or contains them. */
const UNCOUNTED = new Set<string | null>(['scalar', 'space', 'doc-mode']);

/** Lexemes that stand for no character of the text. */
const MARKERS = new Set([CST.SCALAR, CST.DOCUMENT, CST.FLOW_END]);

export function tokenizeYamlWithinLimits(text: string, refuse: Refuse): string[] {
  const lexemes: string[] = [];
  const outline = new Outline(refuse);
  let tokens = 0;
  let at = 0;
  let isScalar = false;
  for (const lexeme of new Lexer().lex(text)) {
    const type = CST.tokenType(lexeme);
    if (!UNCOUNTED.has(type) && ++tokens > USER_INPUT_LIMITS.tokens) throw refuse('tokens', at);
    if (lexeme.length > USER_INPUT_LIMITS.textLength && type !== 'comment') throw refuse('textLength', at);
    // The marker announces that the next lexeme is a plain or block scalar, whatever it begins with.
    if (isScalar) outline.add('scalar', lexeme, at);
    else if (type !== 'scalar' && type !== 'space') outline.add(type, lexeme, at);
    isScalar = !isScalar && type === 'scalar';
    if (!MARKERS.has(lexeme)) at += lexeme.length;
    lexemes.push(lexeme);
  }
  outline.end();
  return lexemes;
}

/** The offset at which a YAML node begins, and the counts of values and characters before it. */
interface Start {
  readonly at: number;
  readonly values: number;
  readonly characters: number;
  /** The size of the node's anchor, to be filled in when the node ends. */
  readonly anchor: ExpandedNodeSize | undefined;
}

/** A list or map that has not ended yet. */
interface Collection {
  readonly start: Start;
  readonly isList: boolean;
  /** The column of the entries; `undefined` for a flow collection (in brackets), which ignores indentation. */
  readonly indent: number | undefined;
  entries: number;
  /** The nesting depth of the collection's deepest entry. */
  depth: number;
  /** True if the current key is the YAML merge key `<<`. */
  isMerging: boolean;
}

/** Follows indentation, brackets and anchors, and keeps only the open collections and the size of each anchor. */
class Outline {
  readonly #refuse: Refuse;
  readonly #open: Collection[] = [];
  readonly #anchors = new Map<string, ExpandedNodeSize>();
  #documents = 0;
  #values = 0;
  #characters = 0;
  #lineStart = 0;
  #previous: string | null = null;
  #lastScalar = '';
  #blockHeader: string | undefined;
  /** The size record of a YAML anchor that has been read, but whose node has not begun yet. */
  #anchor: ExpandedNodeSize | undefined;
  /** The start of the node on this line that becomes a map key if a `:` follows. Its anchor would belong to that map. */
  #key: Start | undefined;
  #isLineEmpty = true;
  /** True if a `-` or `:` has been read, but its value has not. */
  #isValueMissing = false;

  constructor(refuse: Refuse) {
    this.#refuse = refuse;
  }

  add(type: CST.TokenType | null, lexeme: string, at: number): void {
    if (type === 'comment' || type === 'directive-line') return;
    if (type === 'newline' || type === 'byte-order-mark') return this.#beginLine(at + lexeme.length);
    if (type === 'doc-mode' || type === 'doc-start') this.#beginDocument(type, at);
    else if (type === 'flow-error-end') while (this.#isInBrackets()) this.#close();
    else if (this.#isInBrackets()) this.#addInBrackets(type, lexeme, at);
    else if (type === 'scalar' && this.#blockHeader !== undefined) this.#addBlockScalar(lexeme, at);
    else this.#addIndented(type, lexeme, at);
    this.#previous = type;
  }

  end(): void {
    while (this.#open.length > 0) this.#close();
  }

  #beginLine(at: number): void {
    this.#lineStart = at;
    this.#isLineEmpty = true;
    this.#key = undefined;
  }

  #beginDocument(type: CST.TokenType, at: number): void {
    // The lexer emits both `doc-mode` and `doc-start` for the first "---", so count that document once.
    if (type === 'doc-start' && this.#previous === 'doc-mode') return;
    this.end();
    this.#anchors.clear();
    this.#within('documents', ++this.#documents, at);
  }

  #isInBrackets(): boolean {
    return this.#open.length > 0 && this.#open.at(-1)!.indent === undefined;
  }

  #addInBrackets(type: CST.TokenType | null, lexeme: string, at: number): void {
    const collection = this.#open.at(-1)!;
    if (type === 'flow-seq-end' || type === 'flow-map-end') return this.#close();
    if (this.#previous === 'comma' || collection.entries === 0) this.#addEntry(collection);
    if (type === 'map-value-ind') collection.isMerging = this.#lastScalar === '<<';
    if (type === 'comma') this.#endEntry(at);
    else if (type === 'map-value-ind') this.#beginValue();
    else this.#addNode(type, lexeme, at);
  }

  #addIndented(type: CST.TokenType | null, lexeme: string, at: number): void {
    if (this.#isLineEmpty) this.#dedent(at, type === 'seq-item-ind');
    this.#isLineEmpty = false;
    if (type === 'seq-item-ind' || type === 'explicit-key-ind') {
      this.#addIndentedEntry(type === 'seq-item-ind', this.#start(at));
      this.#beginValue();
    } else if (type === 'map-value-ind') {
      // Without a key on its line, the ":" belongs to a "?" further up.
      if (this.#key !== undefined) this.#addIndentedEntry(false, this.#key);
      const map = this.#open.at(-1);
      if (map !== undefined) map.isMerging = this.#lastScalar === '<<';
      this.#beginValue();
    } else {
      this.#key ??= this.#start(at);
      this.#addNode(type, lexeme, at);
    }
  }

  /** Closes the collections that a line's indentation ends. A list can have the same indentation as its parent map. */
  #dedent(at: number, isListEntry: boolean): void {
    const column = at - this.#lineStart;
    for (let last = this.#open.at(-1); last?.indent !== undefined; last = this.#open.at(-1)) {
      if (last.indent < column) return;
      if (last.indent === column && (isListEntry || !last.isList)) {
        if (last.isList === isListEntry) this.#endEntry(at);
        return;
      }
      this.#close();
    }
  }

  #addIndentedEntry(isList: boolean, start: Start): void {
    const indent = start.at - this.#lineStart;
    const last = this.#open.at(-1);
    this.#addEntry(
      last?.indent === indent && last.isList === isList ? last : this.#begin(start, isList, indent),
    );
    this.#key = undefined;
  }

  #beginValue(): void {
    this.#anchor = undefined;
    this.#isValueMissing = true;
  }

  /** Finishes an entry of a list or map. An empty value counts as one value. */
  #endEntry(at: number): void {
    this.#anchor = undefined;
    if (this.#isValueMissing) this.#count(1, 0, at);
  }

  #addEntry(collection: Collection): void {
    this.#within('entries', ++collection.entries, collection.start.at);
  }

  #addNode(type: CST.TokenType | null, lexeme: string, at: number): void {
    if (type === 'anchor') {
      this.#anchor = { values: 0, characters: 0, depth: 0 };
      this.#anchors.set(lexeme.slice(1), this.#anchor);
    } else if (type === 'alias') {
      const size = this.#anchors.get(lexeme.slice(1));
      this.#count(size?.values ?? 0, size?.characters ?? 0, at);
      this.#addDepth(size?.depth ?? 0, false);
    } else if (type === 'flow-seq-start' || type === 'flow-map-start')
      this.#begin(this.#start(at), type === 'flow-seq-start', undefined);
    else if (type === 'block-scalar-header') this.#blockHeader = lexeme;
    else if (type === 'scalar' || type === 'single-quoted-scalar' || type === 'double-quoted-scalar') {
      this.#lastScalar = lexeme;
      if (type === 'scalar' && !lexeme.includes('\n')) this.#addScalar(lexeme.length, at);
      else this.#addScalar(lengthOf({ type, source: lexeme, offset: at, indent: 0 }), at);
    }
  }

  #addBlockScalar(source: string, at: number): void {
    const position = { offset: at, indent: this.#open.at(-1)?.indent ?? 0 };
    const header = { type: 'block-scalar-header', source: this.#blockHeader ?? '', ...position } as const;
    this.#addScalar(lengthOf({ type: 'block-scalar', props: [header], source, ...position }), at);
    this.#blockHeader = undefined;
    this.#beginLine(at + source.length);
  }

  #addScalar(characters: number, at: number): void {
    if (this.#anchor !== undefined) Object.assign(this.#anchor, { values: 1, characters });
    this.#anchor = undefined;
    this.#count(1, characters, at);
  }

  #start(at: number): Start {
    return { at, values: this.#values, characters: this.#characters, anchor: this.#anchor };
  }

  #begin(start: Start, isList: boolean, indent: number | undefined): Collection {
    const collection = { start, isList, indent, entries: 0, depth: 0, isMerging: false };
    this.#open.push(collection);
    this.#anchor = undefined;
    this.#count(1, 0, start.at);
    // The map after a "<<" adds no level. `#close` has the exact depth.
    this.#within('nesting', this.#open.length - 1, start.at);
    return collection;
  }

  #close(): void {
    const { start, isList, depth: below } = this.#open.pop()!;
    const depth = below + 1;
    this.#within('nesting', depth, start.at);
    this.#endEntry(start.at);
    if (start.anchor !== undefined) {
      start.anchor.values = this.#values - start.values;
      start.anchor.characters = this.#characters - start.characters;
      start.anchor.depth = depth;
    }
    this.#addDepth(depth, isList);
  }

  #addDepth(depth: number, isList: boolean): void {
    const parent = this.#open.at(-1);
    if (parent === undefined) return;
    const mergedLevels = isList ? 2 : 1;
    parent.depth = Math.max(parent.depth, parent.isMerging ? depth - mergedLevels : depth);
  }

  #count(values: number, characters: number, at: number): void {
    this.#isValueMissing = false;
    this.#values += values;
    this.#characters += characters;
    this.#within('expandedValues', this.#values, at);
    this.#within('expandedCharacters', this.#characters, at);
  }

  #within(limit: keyof typeof USER_INPUT_LIMITS, amount: number, at: number): void {
    if (amount > USER_INPUT_LIMITS[limit]) throw this.#refuse(limit, at);
  }
}

/** Returns a scalar's length without quotes, escapes and indentation. The parser reports syntax errors later. */
const lengthOf = (scalar: CST.FlowScalar | CST.BlockScalar): number =>
  CST.resolveAsScalar(scalar, false, () => undefined).value.length;
