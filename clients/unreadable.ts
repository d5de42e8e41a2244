import { printWarning } from '../connections/warnings.ts';
import type { OnUnreadable } from '../domain/store/formats.ts';
import { printableMessage } from '../domain/text/printable.ts';

/** Warns the user that a listing skipped an unreadable document. */
export const warnUnreadableDocument: OnUnreadable = ({ message }) => {
  printWarning(`warning: skipped an unreadable document. ${printableMessage(message)}`);
};
