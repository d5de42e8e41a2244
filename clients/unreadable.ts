import type { OnUnreadable } from '../domain/store/formats.ts';
import { printableMessage } from '../domain/text/printable.ts';

/** Tells the user that a listing has left out a document. */
export const warnUnreadable: OnUnreadable = ({ message }) => {
  process.stderr.write(`warning: skipped an unreadable document. ${printableMessage(message)}\n`);
};
