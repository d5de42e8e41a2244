import type { Part } from '../../domain/operations.ts';
import type { Kind } from '../../domain/resources/index.ts';
import type { UndoEntry } from './undo.ts';

/** The same as an earlier run leaves it. */
export interface LeftUndos {
  readonly entries: readonly UndoEntry[];
  readonly parts?: readonly UndoneBy[];
  readonly stays: readonly string[];
  readonly others: readonly string[];
  readonly areSummedUp?: boolean;
}

/** A step that another operation did, and the one that takes it back. */
export interface UndoneBy {
  readonly step: string;
  readonly by: Part;
}

/** What an operation takes back should it fail, what stays all the same, and what it leaves alone. */
export class Undos {
  #entries: readonly UndoEntry[] = [];
  #parts: readonly UndoneBy[] = [];
  #stays: string[] = [];
  #areSummedUp = false;
  readonly #others = new Set<string>();
  readonly #plans = new Set<Promise<unknown>>();

  get entries(): readonly UndoEntry[] {
    return this.#entries;
  }

  /** In the order in which they were begun. */
  get parts(): readonly UndoneBy[] {
    return this.#parts;
  }

  /** What stays whatever becomes of the operation, as a person reads it: "web@4…6 have taken over". */
  get stays(): readonly string[] {
    return this.#stays;
  }

  /** True when all that was made stays: an abort has come too late. */
  get areSettled(): boolean {
    return this.#stays.length > 0 && this.#entries.length + this.#parts.length === 0;
  }

  /** True when the account no longer names all that stays. */
  get areSummedUp(): boolean {
    return this.#areSummedUp;
  }

  /** Ids of what is shared with other operations, or planted by others: neither undone nor swept. */
  get others(): ReadonlySet<string> {
    return this.#others;
  }

  /** The first layer of a plan that begins now: undone after its others, and before all that was made earlier. */
  get nextLayer(): number {
    return this.#entries.reduce((top, { layer }) => Math.max(top, layer), 0) + 1;
  }

  get left(): LeftUndos {
    const parts = this.#parts.length === 0 ? {} : { parts: this.#parts };
    const summed = this.#areSummedUp ? { areSummedUp: true } : {};
    return { entries: this.#entries, ...parts, ...summed, stays: this.#stays, others: [...this.#others] };
  }

  recall({ entries, parts = [], stays, others, areSummedUp = false }: LeftUndos): void {
    this.#areSummedUp = areSummedUp;
    this.#entries = entries;
    this.#parts = parts;
    this.#stays.push(...stays);
    for (const id of others) this.#others.add(id);
  }

  add(entry: UndoEntry): void {
    this.#entries = [...this.#entries, entry];
  }

  addPart(part: UndoneBy): void {
    this.#parts = [...this.#parts, part];
  }

  leave(id: string): void {
    this.#others.add(id);
  }

  /** From now on what was made of a kind stays; of every kind without one. */
  keep(what: string, kind?: Kind): void {
    const rest = kind === undefined ? [] : this.#entries.filter((entry) => entry.kind !== kind);
    if (kind !== undefined && rest.length === this.#entries.length) return;
    this.#entries = rest;
    if (kind === undefined) this.#parts = [];
    this.#stays.push(what);
  }

  /** Says all that stays in one sentence. */
  sumUp(what: string): void {
    this.#stays = [what];
    this.#areSummedUp = true;
  }

  /** Notes a plan at work: a step is undone only after its do has closed. */
  begin(plan: Promise<unknown>): void {
    this.#plans.add(plan);
    const ended = () => this.#plans.delete(plan);
    plan.then(ended, ended);
  }

  /** Resolves once no plan is at work, also where an operation does several at the same time. */
  async plansEnded(): Promise<void> {
    await Promise.allSettled(this.#plans);
  }
}
