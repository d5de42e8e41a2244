/** Lets a new user run `control-plane up` directly after `init`. Other commands never select a context themselves. */
import { contextNames, currentContextName, useContext } from '../../connections/contexts.ts';

/** The user's only context, if none is selected and no sandbox is up. */
export function onlyUnselectedContext(): string | undefined {
  const names = contextNames();
  return currentContextName() === undefined && names.length === 1 ? names[0] : undefined;
}

/** Selects that context, if there is one, and returns its name. */
export function selectOnlyContext(): string | undefined {
  const name = onlyUnselectedContext();
  if (name !== undefined) useContext(name);
  return name;
}
