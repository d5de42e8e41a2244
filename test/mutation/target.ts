import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ParsedModule, parseModule } from './mutants.ts';

/** A source file to mutate. */
export interface Target {
  readonly file: string;
  /** The test files that must notice its mutants, without `test/` and `.test.ts`. */
  readonly tests: readonly string[];
  /** The top-level declarations to mutate. Default: all. */
  readonly only?: readonly string[];
  /** The top-level declarations that do I/O, or that neither delete, commit nor authorise. */
  readonly except?: readonly string[];
  /** Why no test kills a mutant, by the mutant's name. */
  readonly reasons?: Readonly<Record<string, string>>;
}

export function readTarget(root: string, { file, only, except = [] }: Target): ParsedModule {
  const parsed = parseModule(readFileSync(join(root, file), 'utf8'));
  for (const name of [...(only ?? []), ...except])
    if (!parsed.mutants.some(({ declaration }) => declaration === name))
      throw new Error(`The target "${file}" names "${name}"; expected a declaration that has mutants`);
  const mutants = parsed.mutants.filter(
    ({ declaration }) => (only?.includes(declaration) ?? true) && !except.includes(declaration),
  );
  return { ...parsed, mutants };
}
